//! Generated passwords and certificates, and the Secrets of declared users.
//!
//! The setup Job, the pilots and the CLI run the same code. Each write names the version that was read, and any of them
//! produces a valid result, so none needs the coordinator.

pub(crate) mod admin_password;
pub(crate) mod applied;
pub(crate) mod authority;
pub(crate) mod certificate;
pub(crate) mod expiry;
pub(crate) mod import;
pub(crate) mod issue_time;
mod nested_databases;
pub(crate) mod removed_users;
pub(crate) mod schema;
pub(crate) mod secrets;
pub(crate) mod users;

use driver_core::accounts::{AccountError, Need, Unmet};

/// No message holds a password or a key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AccessError {
    #[error("cannot {verb} Secret {name}: {reason}")]
    Api { verb: &'static str, name: String, reason: String },
    #[error("Secret {0} was changed at the same time: try again")]
    Conflict(String),
    #[error(
        "Secret {0} does not exist: restore it, or generate it with `helm upgrade`, or delete the completed keys Job and apply the manifests"
    )]
    Missing(String),
    #[error("Secret {0} does not exist: create it")]
    NotProvided(String),
    #[error("Secret {secret} has no valid `{entry}`: correct it")]
    Entry { secret: String, entry: &'static str },
    #[error("Secret {secret} has no valid `{entry}`: store it as UTF-8 text, and a certificate as PEM")]
    NotText { secret: String, entry: String },
    #[error(
        "Secret {0} was not generated for this user, and is left as it is: choose another `secret`, and name your own as `passwordSecret`"
    )]
    Foreign(String),
    #[error(transparent)]
    Nested(#[from] nested_databases::NestedDatabase),
    #[error("cannot issue a certificate: {0}")]
    Issue(#[from] rcgen::Error),
    #[error(
        "this machine's clock is {by} {direction} the Kubernetes API server's, so it issues no certificate: correct the wrong clock"
    )]
    Clock { direction: &'static str, by: humantime::Duration },
    #[error("`{0}` is not a database of this pilot: use the pilot image of the chart's version")]
    Database(String),
    #[error("{0}")]
    Server(#[from] AccountError),
    #[error("it did not finish in time, and is tried again")]
    TimedOut,
}

impl AccessError {
    /// What the entry lacks, if that may come as the cluster grows.
    fn need(&self) -> Option<Need> {
        let Self::Server(error) = self else { return None };
        error.downcast_ref::<Unmet>().map(|unmet| unmet.need)
    }
}

/// Gives a call to the database or the API a deadline.
pub(crate) async fn within<T, E: Into<AccessError>>(
    call: impl Future<Output = Result<T, E>>,
) -> Result<T, AccessError> {
    let result = tokio::time::timeout(std::time::Duration::from_secs(60), call).await;
    result.map_err(|_| AccessError::TimedOut)?.map_err(Into::into)
}
