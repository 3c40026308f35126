//! Where the rebuild of a keyspace goes on after an interruption.
//!
//! A rebuild outlives its caller and cannot be stopped, so its outcome is read from `system_views.streaming`. The first call
//! streams the whole keyspace, from all sources at once. After a failure the keyspace is streamed in slices of the token space,
//! so that a link that keeps failing costs one slice each time.

use protocol::id::OperationId;
use serde::{Deserialize, Serialize};

const SLICES: u8 = 16;

/// What one call streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Part {
    Whole,
    Slice(u8),
}

impl Part {
    /// The part after this one has succeeded.
    pub(super) fn next(self) -> Option<Self> {
        match self {
            Self::Slice(index) if index < SLICES - 1 => Some(Self::Slice(index + 1)),
            Self::Whole | Self::Slice(_) => None,
        }
    }

    /// Its Murmur3 tokens, as `(low, high]`. No key has the lowest token.
    pub(super) fn tokens(self) -> Option<(i64, i64)> {
        let Self::Slice(index) = self else { return None };
        let border = |index: i128| {
            let token = i128::from(i64::MIN) + (index << 64) / i128::from(SLICES);
            i64::try_from(token).unwrap_or(i64::MAX)
        };
        Some((border(i128::from(index)), border(i128::from(index) + 1)))
    }
}

/// A call, noted before it is made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) job: OperationId,
    pub(super) keyspace: String,
    pub(super) part: Part,
    /// When the newest earlier stream began, in Unix milliseconds.
    pub(super) after: i64,
}

/// A rebuild that this Cassandra process has run or is running. Times are in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Stream {
    pub(super) began: i64,
    pub(super) updated: i64,
    pub(super) status: String,
}

impl Stream {
    pub(super) fn is_running(&self) -> bool {
        self.status != "success" && self.status != "failure"
    }
}

impl Attempt {
    /// The part to stream now that no stream runs. `None` if the keyspace is finished.
    ///
    /// A stream does not name its keyspace. It counts as this call's if it is the only one since, and Cassandra has noted ranges
    /// of the keyspace, which were cleared before the call.
    pub(super) fn resume(&self, streams: &[Stream], has_ranges: bool, can_slice: bool) -> Option<Part> {
        let since: Vec<&Stream> = streams.iter().filter(|stream| stream.began > self.after).collect();
        if has_ranges && matches!(since.as_slice(), [only] if only.status == "success") {
            return self.part.next();
        }
        if self.part == Part::Whole && can_slice { Some(Part::Slice(0)) } else { Some(self.part) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resume(part: Part, streams: &[(i64, &str)], has_ranges: bool, can_slice: bool) -> Option<Part> {
        let stream = |(began, status): &(i64, &str)| Stream { began: *began, updated: 0, status: (*status).to_owned() };
        let attempt = Attempt { job: OperationId::new("rebuild-1"), keyspace: "shop".to_owned(), part, after: 5 };
        attempt.resume(&streams.iter().map(stream).collect::<Vec<_>>(), has_ranges, can_slice)
    }

    #[test]
    fn stream_that_outlived_its_caller_is_not_repeated() {
        let streams = [(5, "failure"), (6, "success")];
        assert_eq!(resume(Part::Whole, &streams, true, true), None);
        assert_eq!(resume(Part::Slice(3), &streams, true, true), Some(Part::Slice(4)));
        assert_eq!(resume(Part::Slice(15), &streams, true, true), None);
    }

    #[test]
    fn failed_earlier_foreign_or_forgotten_stream_proves_nothing() {
        for (streams, has_ranges) in [
            (vec![(6, "failure")], true),
            (vec![(5, "success")], true),
            (vec![(6, "failure"), (7, "success")], true),
            (vec![(6, "success")], false),
            (Vec::new(), true),
        ] {
            assert_eq!(resume(Part::Whole, &streams, has_ranges, true), Some(Part::Slice(0)));
            assert_eq!(resume(Part::Whole, &streams, has_ranges, false), Some(Part::Whole));
            assert_eq!(resume(Part::Slice(3), &streams, has_ranges, true), Some(Part::Slice(3)));
        }
    }

    #[test]
    fn slices_cover_all_tokens_without_a_gap() {
        let mut reached = i64::MIN;
        for part in std::iter::successors(Some(Part::Slice(0)), |part| part.next()) {
            let (low, high) = part.tokens().expect("a slice");
            assert_eq!(low, reached);
            assert!(high > low);
            reached = high;
        }
        assert_eq!(reached, i64::MAX);
    }
}
