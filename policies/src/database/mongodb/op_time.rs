//! A place in the oplog.

use derive_more::Display;

const TERM_BITS: u32 = 16;
const SECONDS_BITS: u32 = 30;
const INCREMENT_BITS: u32 = 18;
/// The start of 2020, from which a position counts its seconds.
const FIRST_SECOND: u32 = 1_577_836_800;

/// The term and timestamp of an oplog entry. The term counts first, because a deposed primary's last entries were never committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("Timestamp({seconds}, {increment}) of term {term}")]
pub struct OpTime {
    /// The election term.
    pub term: u64,
    /// The timestamp's Unix seconds.
    pub seconds: u32,
    /// The entry's number within that second.
    pub increment: u32,
}

impl OpTime {
    /// The place with this term and timestamp.
    pub fn new(term: u64, seconds: u32, increment: u32) -> Self {
        Self { term, seconds, increment }
    }

    /// One number with the same order, for [`AdminReport::position`](protocol::admin::AdminReport::position).
    ///
    /// It is exact for 65,535 terms and 262,143 entries a second, from 2020 to 2053. Larger parts are capped.
    pub fn position(self) -> u64 {
        let term = self.term.min(largest(TERM_BITS));
        let seconds = u64::from(self.seconds.saturating_sub(FIRST_SECOND)).min(largest(SECONDS_BITS));
        let increment = u64::from(self.increment).min(largest(INCREMENT_BITS));
        (term << (SECONDS_BITS + INCREMENT_BITS)) | (seconds << INCREMENT_BITS) | increment
    }

    pub(super) fn at(position: u64) -> Self {
        let part = |shift: u32, bits| u32::try_from((position >> shift) & largest(bits)).unwrap_or_default();
        let term = position >> (SECONDS_BITS + INCREMENT_BITS);
        Self::new(term, FIRST_SECOND + part(INCREMENT_BITS, SECONDS_BITS), part(0, INCREMENT_BITS))
    }
}

fn largest(bits: u32) -> u64 {
    (1 << bits) - 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_keeps_the_order_and_is_read_back() {
        let times = [
            OpTime::new(1, 1_800_000_000, 200_000),
            OpTime::new(1, 1_800_000_001, 1),
            OpTime::new(1, 1_800_000_001, 2),
            OpTime::new(2, 1_700_000_000, 1),
        ];
        assert!(times.is_sorted());
        assert!(times.map(OpTime::position).is_sorted());
        assert_eq!(times.map(|time| OpTime::at(time.position())), times);
    }
}
