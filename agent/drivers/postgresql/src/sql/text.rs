//! Values as the server writes and reads them.

use election::Lsn;
use postgres_protocol::escape;

/// A string constant, whatever `standard_conforming_strings` is.
pub(crate) fn literal(text: &str) -> String {
    escape::escape_literal(text)
}

/// A quoted name.
pub(crate) fn identifier(name: &str) -> String {
    escape::escape_identifier(name)
}

/// Reads a position such as `1/6B374D8`.
pub(crate) fn parse_lsn(text: &str) -> Option<Lsn> {
    let (high, low) = text.trim().split_once('/')?;
    let high = u32::from_str_radix(high, 16).ok()?;
    let low = u32::from_str_radix(low, 16).ok()?;
    Some(Lsn((u64::from(high) << 32) | u64::from(low)))
}

/// The text that [`parse_lsn`] reads.
pub(crate) fn lsn_text(lsn: Lsn) -> String {
    format!("{:X}/{:X}", lsn.0 >> 32, lsn.0 & 0xffff_ffff)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_has_two_halves() {
        assert_eq!(parse_lsn("1/06B374D8"), Some(Lsn(0x1_06B3_74D8)));
        assert_eq!(lsn_text(Lsn(0x1_06B3_74D8)), "1/6B374D8");
        assert_eq!(parse_lsn("1/100000000"), None);
        assert_eq!(parse_lsn(""), None);
    }
}
