//! The end of a member's WAL as one number, by which the survivors of a lost majority are compared.

/// The low bits hold the LSN, and the others the timeline.
const LSN_BITS: u32 = 48;
const LSN_MASK: u64 = (1 << LSN_BITS) - 1;
/// WAL records start and end at multiples of this.
const ALIGNMENT: u64 = 8;

/// A number that orders by timeline, then LSN. Zero is for a member without usable data.
///
/// Timelines above 65,535 count as equal, and so do LSNs above 2 PiB.
pub fn position(timeline: u32, lsn: u64) -> u64 {
    let timeline = u16::try_from(timeline).unwrap_or(u16::MAX);
    (u64::from(timeline) << LSN_BITS) | (lsn / ALIGNMENT).min(LSN_MASK)
}

/// What a survivor at this position has.
pub(super) fn describe(position: u64) -> String {
    if position == 0 {
        return "no consistent data".to_owned();
    }
    let lsn = (position & LSN_MASK) * ALIGNMENT;
    format!("WAL up to {:X}/{:X} on timeline {}", lsn >> 32, lsn & 0xFFFF_FFFF, position >> LSN_BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_timeline_outranks_a_longer_wal() {
        assert!(position(3, 0x100) > position(2, u64::MAX));
        assert!(position(3, 0x108) > position(3, 0x100));
        assert!(position(u32::MAX, 0x108) > position(70_000, 0x100));
    }

    #[test]
    fn position_is_shown_as_the_server_shows_it() {
        assert_eq!(describe(position(7, 0x16_B374_D848)), "WAL up to 16/B374D848 on timeline 7");
        assert_eq!(describe(0), "no consistent data");
    }
}
