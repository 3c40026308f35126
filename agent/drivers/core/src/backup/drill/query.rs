//! The user's queries, and when one passes.

use std::fmt::Display;
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(3600);
/// These words are in the message of a query that has run and failed.
pub(super) const ON_THE_COPY: &str = "on the restored copy";

/// A query, as the user wrote it.
#[derive(Debug, Clone)]
pub struct Query {
    /// Its place in the list, from 1. Messages name it by that, because its text may quote data.
    pub number: usize,
    /// Its text.
    pub text: String,
}

/// What a query has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// A result that is not false.
    Passed,
    /// No row, document or key.
    Empty,
    /// A first value of false, zero or NULL.
    False,
}

/// A query that fails the drill.
#[derive(Debug, thiserror::Error)]
#[error("query {number} {problem}")]
pub struct QueryError {
    number: usize,
    problem: String,
}

impl Verdict {
    /// Judges the first value of a row, given as text.
    pub fn of_value(value: Option<&str>) -> Self {
        match value {
            None | Some("f" | "false") => Self::False,
            Some(text) if text.parse::<f64>() == Ok(0.0) => Self::False,
            Some(_) => Self::Passed,
        }
    }

    /// Judges a search.
    pub fn of_match(has_match: bool) -> Self {
        if has_match { Self::Passed } else { Self::Empty }
    }
}

impl Query {
    /// The queries with these texts.
    pub fn all(texts: &[String]) -> Vec<Self> {
        (1..).zip(texts).map(|(number, text)| Self { number, text: text.clone() }).collect()
    }

    /// The parts of `TARGET: TEXT`. A query whose first word does not end with a colon has no target.
    ///
    /// A target with white space is written in double quotes.
    pub fn split(&self) -> (Option<&str>, &str) {
        let whole = self.text.trim();
        if let Some((target, text)) = whole.strip_prefix('"').and_then(|rest| rest.split_once("\":")) {
            return (Some(target), text.trim_start());
        }
        let (first, rest) = whole.split_once(char::is_whitespace).unwrap_or((whole, ""));
        match first.strip_suffix(':') {
            Some(target) => (Some(target), rest.trim_start()),
            None => (None, whole),
        }
    }

    /// An error that names the query. `problem` starts with a verb.
    pub fn error(&self, problem: impl Display) -> QueryError {
        QueryError { number: self.number, problem: problem.to_string() }
    }

    /// Fails unless the query has passed.
    pub fn require(&self, verdict: Verdict) -> Result<(), QueryError> {
        let result = match verdict {
            Verdict::Passed => return Ok(()),
            Verdict::Empty => "nothing",
            Verdict::False => "false, 0 or NULL",
        };
        Err(self.error(format!("returned {result} {ON_THE_COPY}: check the data, or correct the query")))
    }

    /// Waits for the query's answer, and fails unless it passes.
    pub async fn judge<E: Display>(&self, answer: impl Future<Output = Result<Verdict, E>>) -> Result<(), QueryError> {
        match tokio::time::timeout(ANSWER_WITHIN, answer).await {
            Ok(Ok(verdict)) => self.require(verdict),
            Ok(Err(error)) => Err(self.error(format!("failed {ON_THE_COPY}: {error}"))),
            Err(_) => Err(self.error("took more than an hour: use a cheaper one")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> Query {
        Query { number: 1, text: text.to_owned() }
    }

    #[test]
    fn only_a_first_word_with_a_colon_is_a_target() {
        assert_eq!(query(" shop:\n SELECT 1").split(), (Some("shop"), "SELECT 1"));
        assert_eq!(query(r#""my shop": SELECT 1"#).split(), (Some("my shop"), "SELECT 1"));
        assert_eq!(query("SELECT 'a: b'::text").split(), (None, "SELECT 'a: b'::text"));
    }

    #[test]
    fn false_zero_and_null_do_not_pass() {
        for value in [None, Some("f"), Some("0"), Some("0.00")] {
            assert_eq!(Verdict::of_value(value), Verdict::False, "{value:?}");
        }
        for value in ["t", "1", "0.5", "Ada"] {
            assert_eq!(Verdict::of_value(Some(value)), Verdict::Passed, "{value}");
        }
    }

    #[test]
    fn error_names_the_query_by_its_number() {
        let queries = Query::all(&["SELECT 1".to_owned(), "SELECT 'Ada'".to_owned()]);
        assert_eq!(queries[1].error("failed").to_string(), "query 2 failed");
    }
}
