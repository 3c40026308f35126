//! Which backups a destination lists. This travels in a note or an error, whose words are wire format.

use std::fmt;

const START: &str = "the destination lists [";
const END: char = ']';
const NOTHING: &str = "no backup";
const TO: &str = " to ";
const AND: &str = ", ";

/// The first and the last name in each of a destination's lists of backups. The default has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Holdings(Vec<(String, String)>);

impl Holdings {
    /// Adds a list with these names.
    pub fn add<'a>(&mut self, names: impl Iterator<Item = &'a String> + Clone) {
        if let Some((first, last)) = names.clone().min().zip(names.max()) {
            self.0.push((first.clone(), last.clone()));
        }
    }

    /// Whether the destination is certain to lack this backup.
    pub fn lacks(&self, name: &str) -> bool {
        !self.0.iter().any(|(first, last)| first.as_str() <= name && name <= last.as_str())
    }

    /// What a note reports that says nothing else. Another note may have these words in a table's name.
    pub fn of_note(note: &str) -> Option<Self> {
        if note.starts_with(START) { Self::decode(note) } else { None }
    }

    /// What an error reports at its end. `None` also if that part was cut short.
    pub fn decode(text: &str) -> Option<Self> {
        let (_, rest) = text.rsplit_once(START)?;
        let ranges = rest.strip_suffix(END)?;
        if ranges == NOTHING {
            return Some(Self::default());
        }
        let parse = |range: &str| range.split_once(TO).map(|(first, last)| (first.to_owned(), last.to_owned()));
        ranges.split(AND).map(parse).collect::<Option<_>>().map(Self)
    }
}

impl fmt::Display for Holdings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return write!(f, "{START}{NOTHING}{END}");
        }
        let ranges: Vec<String> = self.0.iter().map(|(first, last)| format!("{first}{TO}{last}")).collect();
        write!(f, "{START}{}{END}", ranges.join(AND))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holdings_are_read_back_unless_cut_short() {
        let mut holdings = Holdings::default();
        assert_eq!(Holdings::decode(&holdings.to_string()), Some(Holdings::default()));
        holdings.add(["c", "a"].map(str::to_owned).iter());
        holdings.add(["x".to_owned()].iter());
        let text = format!("orders-0: {holdings}");
        assert_eq!(text, "orders-0: the destination lists [a to c, x to x]");
        assert_eq!(["a", "c", "d", "x", "y"].map(|name| holdings.lacks(name)), [false, false, true, false, true]);
        assert_eq!(Holdings::decode(&text), Some(holdings));
        assert_eq!(Holdings::decode(&text[..text.len() - 1]), None);
    }
}
