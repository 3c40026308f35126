//! The superuser's connection, which writes an object only if it or its declaration has changed.

use crate::client::{ApiError, Client, Endpoint};
use driver_core::accounts::Applied;
use hyper::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) struct Session {
    client: Client,
    /// By path.
    applied: BTreeMap<String, Written>,
    /// The paths of the declared objects that do not exist, because the server has rejected them.
    missing: BTreeSet<String>,
}

/// The digests of an object's last write. The servers rewrite settings and add defaults, so a declaration cannot be compared
/// with their answer.
struct Written {
    declared: Vec<u8>,
    stored: Vec<u8>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SessionError {
    #[error("the server refuses the administrator: check the Secret in `authentication.superuser` ({0})")]
    Denied(String),
    #[error("its earlier version stays, because the server has rejected its pipeline {0:?}")]
    PipelineRejected(String),
    #[error(transparent)]
    Api(ApiError),
}

impl From<ApiError> for SessionError {
    fn from(error: ApiError) -> Self {
        let ApiError::Denied(reason) = error else { return Self::Api(error) };
        // The client's own remedy is for the pilot's Secret.
        Self::Denied(reason.rsplit_once("; ").map_or(reason.as_str(), |(cause, _)| cause).to_owned())
    }
}

impl Session {
    pub(super) fn new(superuser: Endpoint) -> Self {
        Self { client: Client::new(superuser), applied: BTreeMap::new(), missing: BTreeSet::new() }
    }

    /// Null if the object does not exist.
    pub(super) async fn find(&mut self, path: &str) -> Result<Value, SessionError> {
        match self.client.get(path).await {
            Err(ApiError::Status { status: StatusCode::NOT_FOUND, .. }) => Ok(Value::Null),
            result => Ok(result?),
        }
    }

    pub(super) async fn put(&mut self, path: &str, body: &Value) -> Result<(), SessionError> {
        self.client.send(Method::PUT, path, Some(body)).await?;
        tracing::info!(path, "applied a declared entry");
        Ok(())
    }

    /// Gives the object at this path this body.
    pub(super) async fn keep(&mut self, path: &str, body: &Value) -> Result<Applied, SessionError> {
        let found = self.find(path).await?;
        if found.is_null() {
            self.missing.insert(path.to_owned());
        } else {
            self.missing.remove(path);
        }
        let declared = digest(body);
        let last = self.applied.get(path).filter(|last| last.declared == declared);
        let applied = match last {
            Some(last) if !found.is_null() && last.stored == digest(&found) => return Ok(Applied::AsDeclared),
            Some(_) => Applied::Reverted,
            None => Applied::AsDeclared,
        };
        // Without an earlier version, failing writes are better than an index that keeps guessed mappings.
        if !found.is_null() {
            self.check_pipelines(body).await?;
        }
        self.put(path, body).await?;
        self.missing.remove(path);
        let stored = digest(&self.find(path).await?);
        self.applied.insert(path.to_owned(), Written { declared, stored });
        Ok(applied)
    }

    /// A template with a pipeline that does not exist would fail every write to a new index.
    async fn check_pipelines(&mut self, body: &Value) -> Result<(), SessionError> {
        for pipeline in pipelines(body) {
            let path = path(PIPELINES, pipeline);
            if self.missing.contains(&path) && self.find(&path).await?.is_null() {
                return Err(SessionError::PipelineRejected(pipeline.to_owned()));
            }
        }
        Ok(())
    }
}

/// The API of ingest pipelines.
pub(super) const PIPELINES: &str = "_ingest/pipeline";

pub(super) fn path(api: &str, name: &str) -> String {
    format!("/{api}/{}", utf8_percent_encode(name, NON_ALPHANUMERIC))
}

/// The pipelines that a template's settings name, in any of their three spellings.
fn pipelines(template: &Value) -> Vec<&str> {
    let settings = &template["template"]["settings"];
    let spellings = |name: &str| [&settings[name], &settings["index"][name], &settings[format!("index.{name}")]];
    ["default_pipeline", "final_pipeline"].into_iter().flat_map(spellings).filter_map(Value::as_str).collect()
}

fn digest(value: &Value) -> Vec<u8> {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    Sha256::digest(sorted.to_string()).to_vec()
}
