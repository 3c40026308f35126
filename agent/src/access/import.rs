//! The ConfigMap with the state of an import, and the Secret of its source.

use super::AccessError;
use super::secrets::Secrets;
use bootstrap::access::follow::follow_state_name;
use driver_core::import::{Import, Source, SslMode};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::PostParams;
use protocol::record::ClusterState;
use serde_json::{Value, json};
use std::time::Duration;

const STATE: &str = "state.json";
/// The chart refuses to remove `follow` while this entry is `true`.
const ACTIVE: &str = "active";
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    #[error("cannot use the import's ConfigMap: {0}")]
    Api(#[from] Box<kube::Error>),
    #[error("the Kubernetes API did not answer in time")]
    TimedOut,
    #[error("the import's ConfigMap was deleted")]
    Deleted,
    #[error("cannot read ConfigMap {0} ({1}): use the version of `pilot` that has written it")]
    Unreadable(String, serde_json::Error),
}

/// Reads and changes the state.
pub(crate) struct ImportStore {
    api: kube::Api<ConfigMap>,
    cluster: String,
    name: String,
}

async fn answer<T>(call: impl Future<Output = kube::Result<T>>) -> Result<T, StateError> {
    Ok(tokio::time::timeout(ANSWER_WITHIN, call).await.map_err(|_| StateError::TimedOut)?.map_err(Box::new)?)
}

fn text<'a>(map: &'a ConfigMap, entry: &str) -> &'a str {
    map.data.as_ref().and_then(|data| data.get(entry)).map_or("", String::as_str)
}

impl ImportStore {
    pub(crate) fn new(client: &kube::Client, namespace: &str, cluster: &str) -> Self {
        let api = kube::Api::namespaced(client.clone(), namespace);
        Self { api, cluster: cluster.to_owned(), name: follow_state_name(cluster) }
    }

    pub(crate) async fn cluster_state(&self) -> Result<ClusterState, StateError> {
        let name = bootstrap::names::record(&self.cluster);
        let map = answer(self.api.get(&name)).await?;
        ClusterState::decode(text(&map, ClusterState::KEY)).map_err(|error| StateError::Unreadable(name, error))
    }

    pub(crate) async fn cluster_id(&self) -> Result<String, StateError> {
        Ok(self.cluster_state().await?.cluster.to_string())
    }

    fn unreadable(&self, error: serde_json::Error) -> StateError {
        StateError::Unreadable(self.name.clone(), error)
    }

    fn parse(&self, map: &ConfigMap) -> Result<Value, StateError> {
        serde_json::from_str(text(map, STATE)).map_err(|error| self.unreadable(error))
    }

    pub(crate) async fn read(&self) -> Result<Option<Import>, StateError> {
        let Some(map) = answer(self.api.get_opt(&self.name)).await? else { return Ok(None) };
        Import::decode(&self.parse(&map)?).map(Some).map_err(|error| self.unreadable(error))
    }

    /// Applies `change` to the current state, again after each conflict. Returns the stored result.
    pub(crate) async fn update(&self, change: impl FnMut(&mut Import)) -> Result<Import, StateError> {
        self.write(None, change).await
    }

    /// The same, but begins an import if there is none.
    pub(crate) async fn create_or_update(&self, change: impl FnMut(&mut Import)) -> Result<Import, StateError> {
        self.write(Some(json!(Import::default())), change).await
    }

    async fn write(&self, initial: Option<Value>, mut change: impl FnMut(&mut Import)) -> Result<Import, StateError> {
        loop {
            let found = answer(self.api.get_opt(&self.name)).await?;
            let stored = match &found {
                Some(map) => self.parse(map)?,
                None => initial.clone().ok_or(StateError::Deleted)?,
            };
            let before = Import::decode(&stored).map_err(|error| self.unreadable(error))?;
            let mut import = before.clone();
            change(&mut import);
            if import == before {
                return Ok(import);
            }
            let mut map = found.unwrap_or_default();
            map.metadata.name = Some(self.name.clone());
            let data = map.data.get_or_insert_default();
            let encoded = import.encode_over(&stored).map_err(|error| self.unreadable(error))?;
            data.insert(STATE.to_owned(), encoded.to_string());
            data.insert(ACTIVE.to_owned(), (!import.is_at_rest()).to_string());
            let options = PostParams::default();
            let written = match map.metadata.resource_version {
                Some(_) => answer(self.api.replace(&self.name, &options, &map)).await,
                None => answer(self.api.create(&options, &map)).await,
            };
            match written {
                Err(StateError::Api(error)) if matches!(&*error, kube::Error::Api(status) if status.code == 409) => {}
                written => return written.map(|_| import),
            }
        }
    }
}

/// Reads the Secret of this name.
pub(crate) async fn source(secrets: &Secrets, name: &str) -> Result<Source, AccessError> {
    let secret = secrets.read_provided(name).await?;
    let host = secret.line("host")?;
    let is_name = host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    if !is_name && host.parse::<std::net::IpAddr>().is_err() {
        return Err(secret.invalid("host"));
    }
    let port = match secret.checked_text("port")?.trim() {
        "" => secrets.profile.client_port.number,
        text => text.parse().map_err(|_| secret.invalid("port"))?,
    };
    let ssl_mode = match secret.checked_text("sslmode")?.trim() {
        "" => SslMode::default(),
        text => SslMode::parse(text).ok_or_else(|| secret.invalid("sslmode"))?,
    };
    let most_log_bytes = match secret.checked_text("max-log-mib")?.trim() {
        "" => None,
        text => Some(u64::from(text.parse::<u32>().map_err(|_| secret.invalid("max-log-mib"))?) << 20),
    };
    let source = Source {
        host: host.to_owned(),
        port,
        username: secret.line("username")?.to_owned(),
        password: secret.line("password")?.to_owned(),
        ssl_mode,
        ca: secret.checked_text("ca.crt")?.to_owned(),
        most_log_bytes,
    };
    Ok(source.or_public_cas())
}
