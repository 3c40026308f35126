//! Sets of global transaction identifiers, as in `gtid_executed`.

use super::uuid::{Uuid, UuidError};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// The highest transaction number that MySQL assigns.
const LAST_NUMBER: u64 = (1 << 63) - 2;
const LONGEST_TAG: usize = 32;

/// What numbers a sequence of transactions: a server or group, and a tag.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Source {
    uuid: Uuid,
    tag: String,
}

impl Source {
    /// The source of transactions without a tag.
    pub fn untagged(uuid: Uuid) -> Self {
        Self { uuid, tag: String::new() }
    }

    /// The source with this tag, in either case. An empty tag is none.
    ///
    /// # Errors
    /// If MySQL would not accept the tag.
    pub fn tagged(uuid: Uuid, tag: &str) -> Result<Self, GtidError> {
        let is_word = tag.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_word || tag.len() > LONGEST_TAG || starts_with_digit(tag) {
            return Err(GtidError::Tag(tag.to_owned()));
        }
        Ok(Self { uuid, tag: tag.to_ascii_lowercase() })
    }

    /// The server or group.
    pub fn uuid(&self) -> Uuid {
        self.uuid
    }

    /// The tag, in lower case. Empty if there is none.
    pub fn tag(&self) -> &str {
        &self.tag
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.tag.is_empty() { write!(f, "{}", self.uuid) } else { write!(f, "{}:{}", self.uuid, self.tag) }
    }
}

/// Text that is not a GTID set.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GtidError {
    /// A part does not begin with a UUID.
    #[error("invalid GTID set: {0}")]
    Uuid(#[from] UuidError),
    /// A tag is invalid.
    #[error("invalid GTID tag {0:?}: expected up to 32 letters, digits and underscores, with no digit first")]
    Tag(String),
    /// An interval is invalid.
    #[error("invalid GTID interval {0:?}: expected N or N-M, with 1 <= N <= M < 2^63 - 1")]
    Interval(String),
}

/// A set of transactions. Equal sets have equal text, which MySQL accepts and which needs no escaping in a string literal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GtidSet(BTreeMap<Source, Intervals>);

/// Never empty. In ascending order, with a gap between any two.
type Intervals = Vec<RangeInclusive<u64>>;

impl GtidSet {
    /// Whether it has no transaction.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of its transactions.
    pub fn count(&self) -> u64 {
        let lengths = self.0.values().flatten().map(|numbers| (numbers.end() - numbers.start()).saturating_add(1));
        lengths.fold(0, u64::saturating_add)
    }

    /// Its intervals, in order of source and number.
    pub fn intervals(&self) -> impl Iterator<Item = (&Source, RangeInclusive<u64>)> {
        self.0.iter().flat_map(|(source, intervals)| intervals.iter().map(move |numbers| (source, numbers.clone())))
    }

    /// The highest number that it has of this source.
    pub fn last(&self, source: &Source) -> Option<u64> {
        Some(*self.0.get(source)?.last()?.end())
    }

    /// Whether it has this transaction.
    pub fn has(&self, source: &Source, number: u64) -> bool {
        self.covers(source, &(number..=number))
    }

    /// Whether it has every transaction of `other`.
    pub fn contains(&self, other: &Self) -> bool {
        other.intervals().all(|(source, numbers)| self.covers(source, &numbers))
    }

    /// Adds one transaction.
    pub fn insert(&mut self, source: &Source, number: u64) {
        self.insert_range(source, number..=number);
    }

    /// Adds the transactions with these numbers.
    pub fn insert_range(&mut self, source: &Source, numbers: RangeInclusive<u64>) {
        if numbers.is_empty() {
            return;
        }
        let Some(intervals) = self.0.get_mut(source) else {
            self.0.insert(source.clone(), vec![numbers]);
            return;
        };
        let (mut first, mut last) = numbers.into_inner();
        let from = intervals.partition_point(|known| known.end().saturating_add(1) < first);
        let to = intervals.partition_point(|known| *known.start() <= last.saturating_add(1));
        for touched in intervals.drain(from..to) {
            first = first.min(*touched.start());
            last = last.max(*touched.end());
        }
        intervals.insert(from, first..=last);
    }

    /// Adds every transaction of `other`.
    pub fn add(&mut self, other: &Self) {
        for (source, numbers) in other.intervals() {
            self.insert_range(source, numbers);
        }
    }

    /// Its transactions that `other` lacks, like `GTID_SUBTRACT`.
    #[must_use]
    pub fn subtract(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for (source, numbers) in self.intervals() {
            let mut next = Some(*numbers.start());
            let holes = other.starting_at(source, *numbers.start());
            for hole in holes.iter().take_while(|hole| hole.start() <= numbers.end()) {
                if let Some(first) = next
                    && first < *hole.start()
                {
                    rest.insert_range(source, first..=hole.start() - 1);
                }
                next = hole.end().checked_add(1);
            }
            if let Some(first) = next {
                rest.insert_range(source, first..=*numbers.end());
            }
        }
        rest
    }

    /// Sixteen hexadecimal digits that stand for the set in a report.
    pub fn digest(&self) -> String {
        let hash = Sha256::digest(self.to_string().as_bytes());
        hash.iter().take(8).map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    }

    /// Its text for a message, cut after about two sources.
    pub fn abbreviated(&self) -> String {
        const LONGEST: usize = 100;
        let mut text = self.to_string();
        if text.len() > LONGEST {
            let end = text[..LONGEST].rfind([',', ':']).unwrap_or(LONGEST);
            text.truncate(end);
            text.push_str("...");
        }
        text
    }

    /// The intervals of this source that end at or after `number`.
    fn starting_at(&self, source: &Source, number: u64) -> &[RangeInclusive<u64>] {
        let Some(intervals) = self.0.get(source) else { return &[] };
        &intervals[intervals.partition_point(|known| *known.end() < number)..]
    }

    fn covers(&self, source: &Source, numbers: &RangeInclusive<u64>) -> bool {
        let candidate = self.starting_at(source, *numbers.start()).first();
        candidate.is_some_and(|known| known.start() <= numbers.start() && numbers.end() <= known.end())
    }
}

impl FromStr for GtidSet {
    type Err = GtidError;

    fn from_str(text: &str) -> Result<Self, GtidError> {
        let mut set = Self::default();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let mut fields = part.split(':').map(str::trim);
            let uuid: Uuid = fields.next().unwrap_or_default().parse()?;
            let mut source = Source::untagged(uuid);
            for field in fields {
                if field.is_empty() || starts_with_digit(field) {
                    set.insert_range(&source, interval(field)?);
                } else {
                    source = Source::tagged(uuid, field)?;
                }
            }
        }
        Ok(set)
    }
}

impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut previous: Option<Uuid> = None;
        for (source, intervals) in &self.0 {
            match previous {
                Some(uuid) if uuid == source.uuid => write!(f, ":{}", source.tag)?,
                Some(_) => write!(f, ",{source}")?,
                None => write!(f, "{source}")?,
            }
            previous = Some(source.uuid);
            for numbers in intervals {
                write!(f, ":{}", numbers.start())?;
                if numbers.start() < numbers.end() {
                    write!(f, "-{}", numbers.end())?;
                }
            }
        }
        Ok(())
    }
}

impl TryFrom<String> for GtidSet {
    type Error = GtidError;

    fn try_from(text: String) -> Result<Self, GtidError> {
        text.parse()
    }
}

impl From<GtidSet> for String {
    fn from(set: GtidSet) -> Self {
        set.to_string()
    }
}

fn starts_with_digit(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_digit())
}

fn interval(text: &str) -> Result<RangeInclusive<u64>, GtidError> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse::<u64>(), last.trim().parse::<u64>()) {
        (Ok(first), Ok(last)) if 1 <= first && first <= last && last <= LAST_NUMBER => Ok(first..=last),
        _ => Err(GtidError::Interval(text.to_owned())),
    }
}

#[cfg(test)]
mod tests;
