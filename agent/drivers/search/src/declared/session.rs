//! The superuser's connection, which writes an object only if it or its declaration has changed.

use crate::client::{ApiError, Client, Endpoint};
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

pub(crate) struct Session {
    client: Client,
    /// By path, a digest of what was last written and of what the server made of it. The servers rewrite settings and add
    /// defaults, so a declaration cannot be compared with their answer.
    applied: BTreeMap<String, Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SessionError {
    #[error("the server refuses the administrator: check the Secret in `authentication.superuser` ({0})")]
    Denied(String),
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
        Self { client: Client::new(superuser), applied: BTreeMap::new() }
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
    pub(super) async fn keep(&mut self, path: &str, body: &Value) -> Result<(), SessionError> {
        let found = self.find(path).await?;
        if !found.is_null() && self.applied.get(path) == Some(&digest(body, &found)) {
            return Ok(());
        }
        self.put(path, body).await?;
        let stored = self.find(path).await?;
        self.applied.insert(path.to_owned(), digest(body, &stored));
        Ok(())
    }
}

fn digest(declared: &Value, stored: &Value) -> Vec<u8> {
    let mut both = json!([declared, stored]);
    both.sort_all_objects();
    Sha256::digest(both.to_string()).to_vec()
}
