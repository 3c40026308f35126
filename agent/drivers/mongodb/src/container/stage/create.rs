//! Creates collections and indexes from their stored definitions, for a partial restore or an import.
//!
//! A server keeps the options that it once accepted, but later patch releases take only some keys in
//! `storageEngine.wiredTiger.configString`. Those options only tune the files, so a refused definition is sent again without them.

use super::is_passing;
use super::switch::durable;
use crate::backup::catalog::Namespace;
use crate::wire::{Client, WireError, join};
use bson::{Document, RawArrayBuf, RawDocument, RawDocumentBuf, doc, rawdoc};

/// The fields of a definition that hold such options.
const STORAGE_OPTIONS: [&str; 2] = ["storageEngine", "indexOptionDefaults"];

/// Creates a collection or a view. Returns whether its storage options were left out.
pub(crate) async fn collection(client: &mut Client, at: &Namespace, options: &RawDocument) -> Result<bool, WireError> {
    match send_create(client, at, options).await {
        Err(error) if is_refusal(&error) && has_storage_options(options) => {
            send_create(client, at, &without(options, &STORAGE_OPTIONS)?).await?;
            Ok(true)
        }
        result => result.map(|()| false),
    }
}

/// Builds indexes. Returns the number of those whose storage options were left out.
pub(crate) async fn indexes(client: &mut Client, at: &Namespace, all: Vec<RawDocumentBuf>) -> Result<usize, WireError> {
    // One command reads the collection once for all its indexes, but does not say which of them it refuses.
    let (tuned, plain): (Vec<_>, Vec<_>) = all.into_iter().partition(|index| has_storage_options(index));
    if !plain.is_empty() {
        send_indexes(client, at, plain).await?;
    }
    let mut left_out = 0;
    for index in tuned {
        let untuned = without(&index, &STORAGE_OPTIONS)?;
        match send_indexes(client, at, vec![index]).await {
            Err(error) if is_refusal(&error) => {
                send_indexes(client, at, vec![untuned]).await?;
                left_out += 1;
            }
            result => result?,
        }
    }
    Ok(left_out)
}

/// A definition without these fields. All others keep their order and their bytes.
pub(crate) fn without(definition: &RawDocument, fields: &[&str]) -> Result<RawDocumentBuf, WireError> {
    let mut rest = RawDocumentBuf::new();
    for field in definition {
        let (name, value) = field?;
        if !fields.contains(&name.as_str()) {
            rest.append(name, value);
        }
    }
    Ok(rest)
}

fn has_storage_options(definition: &RawDocument) -> bool {
    STORAGE_OPTIONS.iter().any(|field| matches!(definition.get(*field), Ok(Some(_))))
}

/// Any code counts. If the options were not the reason, the second attempt fails too.
fn is_refusal(error: &WireError) -> bool {
    matches!(error, WireError::Server { .. }) && !is_passing(error)
}

async fn send_create(client: &mut Client, at: &Namespace, options: &RawDocument) -> Result<(), WireError> {
    let create = join(&rawdoc! { "create": at.name.as_str() }, options)?;
    client.run_verbatim(&at.database, &create, durable(Document::new())).await.map(drop)
}

async fn send_indexes(client: &mut Client, at: &Namespace, indexes: Vec<RawDocumentBuf>) -> Result<(), WireError> {
    let indexes: RawArrayBuf = indexes.into_iter().collect();
    let build = rawdoc! { "createIndexes": at.name.as_str(), "indexes": indexes };
    client.run_verbatim(&at.database, &build, durable(doc! { "commitQuorum": "majority" })).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_attempt_lacks_only_the_storage_options() {
        let engine = rawdoc! { "wiredTiger": { "configString": "split_pct=90" } };
        let options = rawdoc! { "capped": true, "storageEngine": engine, "validator": { "storageEngine": 1 } };
        let rest = without(&options, &STORAGE_OPTIONS).unwrap();
        assert_eq!(rest, rawdoc! { "capped": true, "validator": { "storageEngine": 1 } });
        assert!(has_storage_options(&options) && !has_storage_options(&rest));
    }

    #[test]
    fn failover_is_no_reason_to_leave_options_out() {
        let answer = |code| WireError::Server { code, message: String::new() };
        assert!(is_refusal(&answer(2)));
        assert!(!is_refusal(&answer(10107)) && !is_refusal(&WireError::TimedOut));
    }
}
