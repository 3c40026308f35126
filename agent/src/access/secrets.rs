//! The Secrets of one cluster in the Kubernetes API.

use super::{AccessError, within};
use bootstrap::access::{AccessSpec, Generated};
use bootstrap::database::{self, Profile};
use futures_util::TryFutureExt;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use kube::api::{GetParams, PostParams};
use kube::client::Body;
use std::collections::BTreeMap;
use std::time::SystemTime;

/// The entries to write. An empty text removes its entry.
pub(crate) type Entries = Vec<(&'static str, String)>;

/// 192 random bits. The prefix has the classes of characters that password policies demand.
pub(crate) fn new_password() -> String {
    format!("Pm1-{}", hex::encode(rand::random::<[u8; 24]>()))
}

/// A Secret as it was read, or one that is yet to be created.
pub(crate) struct Stored(Secret);

impl Stored {
    pub(crate) fn exists(&self) -> bool {
        self.0.metadata.resource_version.is_some()
    }

    pub(crate) fn name(&self) -> String {
        self.0.metadata.name.clone().unwrap_or_default()
    }

    /// An entry, or nothing if it is missing or not text.
    pub(crate) fn text(&self, entry: &str) -> &str {
        let bytes = self.0.data.as_ref().and_then(|data| data.get(entry));
        bytes.and_then(|bytes| str::from_utf8(&bytes.0).ok()).unwrap_or_default()
    }

    /// An entry that the user provides, or nothing if it is missing. Other bytes than UTF-8 must not select a default.
    pub(crate) fn checked_text(&self, entry: &str) -> Result<&str, AccessError> {
        let Some(bytes) = self.0.data.as_ref().and_then(|data| data.get(entry)) else { return Ok("") };
        str::from_utf8(&bytes.0).map_err(|_| AccessError::NotText { secret: self.name(), entry: entry.to_owned() })
    }

    /// An entry that must be one line, as in a mounted Secret.
    pub(crate) fn line(&self, entry: &'static str) -> Result<&str, AccessError> {
        let mut lines = self.checked_text(entry)?.lines();
        match (lines.next(), lines.next()) {
            (Some(line), None) if (1..=1024).contains(&line.len()) && !line.contains('\0') => Ok(line),
            _ => Err(self.invalid(entry)),
        }
    }

    pub(crate) fn invalid(&self, entry: &'static str) -> AccessError {
        AccessError::Entry { secret: self.name(), entry }
    }

    pub(crate) fn annotations(&mut self) -> &mut BTreeMap<String, String> {
        self.0.metadata.annotations.get_or_insert_default()
    }
}

/// What happens if a generated Secret does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    /// Only the setup Job may do this.
    Create,
    Fail,
}

/// Reads and writes them.
pub(crate) struct Secrets {
    api: kube::Api<Secret>,
    if_missing: IfMissing,
    pub(crate) namespace: String,
    pub(crate) spec: AccessSpec,
    pub(crate) profile: &'static Profile,
}

impl Secrets {
    pub(crate) fn new(
        client: &kube::Client,
        namespace: &str,
        spec: AccessSpec,
        if_missing: IfMissing,
    ) -> Result<Self, AccessError> {
        let profile = database::named(&spec.database).ok_or_else(|| AccessError::Database(spec.database.clone()))?;
        Ok(Self {
            api: kube::Api::namespaced(client.clone(), namespace),
            if_missing,
            namespace: namespace.to_owned(),
            spec,
            profile,
        })
    }

    /// Reads a generated Secret.
    pub(crate) async fn read(&self, name: &str) -> Result<Stored, AccessError> {
        match self.read_provided(name).await {
            Err(AccessError::NotProvided(_)) if self.if_missing == IfMissing::Create => Ok(self.blank(name)),
            Err(AccessError::NotProvided(name)) => Err(AccessError::Missing(name)),
            result => result,
        }
    }

    /// Reads a Secret that the user provides.
    pub(crate) async fn read_provided(&self, name: &str) -> Result<Stored, AccessError> {
        let found = within(self.api.get_opt(name).map_err(|error| failure("read", name, &error))).await?;
        found.map(Stored).ok_or_else(|| AccessError::NotProvided(name.to_owned()))
    }

    /// The API server's time, from the `Date` of its answer to a read of the certificate. `None` if a proxy has removed that.
    pub(crate) async fn server_time(&self) -> Result<Option<SystemTime>, AccessError> {
        let name = Generated::Certificate.name(&self.spec.cluster);
        let client = self.api.clone().into_client();
        let request = kube::core::Request::new(self.api.resource_url()).get(&name, &GetParams::default());
        let read = async { client.send(request.map_err(kube::Error::BuildRequest)?.map(Body::from)).await };
        let response = within(read.map_err(|error| failure("read", &name, &error))).await?;
        let Some(date) = response.headers().get(http::header::DATE) else { return Ok(None) };
        Ok(DateTimeParser::new().parse_timestamp(date.as_bytes()).ok().map(SystemTime::from))
    }

    /// It has no owner, so it outlives the release, as the data does.
    pub(crate) fn blank(&self, name: &str) -> Stored {
        let pairs =
            |pairs: [(&str, &str); 2]| Some(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into());
        let mut secret = Secret::default();
        secret.metadata.name = Some(name.to_owned());
        secret.metadata.labels =
            pairs([("app.kubernetes.io/name", self.profile.name), ("app.kubernetes.io/instance", &self.spec.cluster)]);
        // Argo CD may take an object with these labels for its own, and prune it because it is not in Git.
        secret.metadata.annotations = pairs([
            ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
            ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
        ]);
        Stored(secret)
    }

    /// Writes the entries if any differs, and keeps all others. It fails if the Secret has changed since it was read.
    pub(crate) async fn write(
        &self,
        secret: Stored,
        entries: Vec<(impl AsRef<str>, String)>,
    ) -> Result<(), AccessError> {
        if entries.iter().all(|(entry, text)| secret.text(entry.as_ref()) == text) {
            return Ok(());
        }
        self.store(secret, entries).await
    }

    /// The same, even if no entry differs.
    pub(crate) async fn store(
        &self,
        mut secret: Stored,
        entries: Vec<(impl AsRef<str>, String)>,
    ) -> Result<(), AccessError> {
        let data = secret.0.data.get_or_insert_default();
        for (entry, text) in entries {
            if text.is_empty() {
                data.remove(entry.as_ref());
            } else {
                data.insert(entry.as_ref().to_owned(), ByteString(text.into_bytes()));
            }
        }
        let name = secret.name();
        let options = PostParams::default();
        if secret.exists() {
            within(self.api.replace(&name, &options, &secret.0).map_err(|error| failure("update", &name, &error)))
                .await?;
        } else {
            within(self.api.create(&options, &secret.0).map_err(|error| failure("create", &name, &error))).await?;
        }
        tracing::info!("wrote Secret {name}");
        Ok(())
    }
}

fn failure(verb: &'static str, name: &str, error: &kube::Error) -> AccessError {
    let name = name.to_owned();
    let kube::Error::Api(status) = error else { return AccessError::Api { verb, name, reason: error.to_string() } };
    if status.code == 409 {
        AccessError::Conflict(name)
    } else {
        AccessError::Api { verb, name, reason: status.message.clone() }
    }
}
