//! A drill's query: `DATABASE.COLLECTION: FILTER` or `DATABASE.COLLECTION: PIPELINE`, in Extended JSON.

use super::catalog::Namespace;
use crate::wire::{Client, WireError};
use bson::{Bson, doc};
use driver_core::backup::drill::{Query, QueryError, Verdict};
use driver_core::server_text::withhold;

const FORM: &str = r#"write `DATABASE.COLLECTION: {"field": "value"}`, or a pipeline in `[...]` after the colon"#;

/// A parsed query.
#[derive(Debug)]
pub(crate) struct Search {
    at: Namespace,
    pipeline: Vec<Bson>,
}

impl Search {
    pub(crate) fn parse(query: &Query) -> Result<Self, QueryError> {
        let (target, json) = query.split();
        let Some((database, collection)) = target.and_then(|target| target.split_once('.')) else {
            return Err(query.error(format!("names no collection: {FORM}")));
        };
        let mut pipeline = match serde_json::from_str(json) {
            Ok(Bson::Array(stages)) => stages,
            Ok(Bson::Document(filter)) => vec![doc! { "$match": filter }.into()],
            Ok(_) => return Err(query.error(format!("has no filter: {FORM}"))),
            Err(error) => return Err(query.error(format!("is not JSON ({}): {FORM}", withhold(error)))),
        };
        // This also makes the server refuse `$out` and `$merge`, which must come last.
        pipeline.push(doc! { "$limit": 1 }.into());
        Ok(Self { at: Namespace::new(database, collection), pipeline })
    }

    pub(crate) async fn run(self, client: &mut Client) -> Result<Verdict, WireError> {
        let command = doc! { "aggregate": self.at.name, "pipeline": self.pipeline, "cursor": {} };
        Ok(Verdict::of_match(!client.all_raw(&self.at.database, command).await?.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_keeps_its_order_and_its_dates() {
        let text = r#"shop.a.b: {"z": 1, "at": {"$gt": {"$date": "1970-01-01T00:00:01Z"}}}"#;
        let search = Search::parse(&Query { number: 1, text: text.into() }).unwrap();
        assert_eq!(search.at, Namespace::new("shop", "a.b"));
        let filter = doc! { "z": 1, "at": { "$gt": bson::DateTime::from_millis(1000) } };
        assert_eq!(search.pipeline[0].to_string(), doc! { "$match": filter }.to_string());
    }

    #[test]
    fn other_forms_are_refused_with_an_example() {
        for text in ["db.orders.find()", "shop: {}", "shop.orders: {a: 1}", "shop.orders: 1"] {
            assert!(
                Search::parse(&Query { number: 1, text: text.into() }).unwrap_err().to_string().ends_with(FORM),
                "{text}"
            );
        }
    }
}
