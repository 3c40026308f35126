//! What `pg_controldata` prints.

use crate::sql::parse_lsn;
use election::{Lsn, Term};
use std::str::FromStr;

/// The control file of a data directory. A label is given without its colon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Control(pub(super) String);

impl Control {
    pub(crate) fn text(&self, label: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(label)?.strip_prefix(':')).map(str::trim)
    }

    pub(crate) fn number<T: FromStr>(&self, label: &str) -> Option<T> {
        self.text(label)?.parse().ok()
    }

    pub(crate) fn lsn(&self, label: &str) -> Option<Lsn> {
        parse_lsn(self.text(label)?)
    }

    /// The timeline of the latest checkpoint.
    pub(crate) fn timeline(&self) -> Option<Term> {
        self.number("Latest checkpoint's TimeLineID").map(Term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_is_found_by_its_whole_label() {
        let control = Control("Latest checkpoint's TimeLineID:   7\nLatest checkpoint location:  1/2A\n".to_owned());
        assert_eq!(control.timeline(), Some(Term(7)));
        assert_eq!(control.lsn("Latest checkpoint location"), Some(Lsn(0x1_0000_002a)));
        assert_eq!(control.text("Latest checkpoint"), None);
    }
}
