//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

/// The condition of a primary that assigns no transaction IDs any more, to prevent their wraparound.
pub const TRANSACTION_IDS_EXHAUSTED: &str = "TransactionIdsExhausted";
