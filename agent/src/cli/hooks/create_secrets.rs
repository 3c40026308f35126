//! `pilot create-secrets`, which the setup Job runs. It changes no password that exists.

use super::omitted::OmittedArgs;
use crate::access::secrets::{Entries, IfMissing, Secrets, new_password};
use crate::access::users::{UserSecret, update_pooler};
use crate::access::{AccessError, certificate};
use crate::cli::cluster::objects::{self, name_of};
use crate::cli::output::{Done, Reply};
use crate::cli::process::start_logs;
use crate::machine::kube_client;
use base64::prelude::{BASE64_STANDARD, Engine};
use bootstrap::access::{AccessSpec, Generated, PoolerLogins};
use clap::Args;
use std::path::PathBuf;
use std::time::SystemTime;
use steps::kubernetes::translate::CLUSTER;

#[derive(Debug, Args)]
pub(in crate::cli) struct CreateSecretsArgs {
    /// What to create, as JSON.
    spec: String,
    #[command(flatten)]
    omitted: OmittedArgs,
    /// The cluster's namespace.
    #[arg(long, env = "POD_NAMESPACE")]
    namespace: String,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "Secret {secret} is missing, but PVC {claim} has data that a new one would not open. Restore the Secret, or create it with a \
     login that works. If that data had no passwords, set `secure: false`. \
     To start without that data, delete the cluster's PVCs and its state (docs/tasks/uninstall.md)"
)]
struct LockedOut {
    secret: String,
    claim: String,
}

pub(in crate::cli) async fn run(args: CreateSecretsArgs) -> Done {
    start_logs(false)?;
    let spec: AccessSpec = serde_json::from_str(&args.spec)?;
    let client = kube_client::client(args.kubeconfig.as_deref()).await?;
    // Without its Secrets, a recreated pod cannot start with passwords or TLS that the cluster does not have.
    args.omitted.check(&client, &args.namespace, &spec.cluster).await?;
    let secrets = Secrets::new(&client, &args.namespace, spec, IfMissing::Create)?;
    create_logins(&client, &secrets).await?;
    if secrets.spec.generates(Generated::Certificate) {
        certificate::renew(&secrets, SystemTime::now()).await?;
    }
    if let Some(name) = &secrets.spec.mesh_keys {
        // The Job may not read this one.
        match secrets.write(secrets.blank(name), vec![("first", new_key()), ("primary", "first".to_owned())]).await {
            Err(AccessError::Conflict(_)) => {}
            result => result?,
        }
    }
    update_pooler(&secrets, PoolerLogins::new()).await?;
    for user in &secrets.spec.users {
        UserSecret::create(&secrets, user).await?;
    }
    Ok(Reply::default())
}

fn new_key() -> String {
    BASE64_STANDARD.encode(rand::random::<[u8; 32]>())
}

async fn create_logins(client: &kube::Client, secrets: &Secrets) -> anyhow::Result<()> {
    let spec = &secrets.spec;
    let security = &secrets.profile.security;
    let login = |name: &str| -> Entries { vec![("username", name.to_owned()), ("password", new_password())] };
    let mut pilot = login("pilot");
    // An injected cluster reads the members' key from the pilots' Secret.
    if security.has_key_file && !spec.generates(Generated::MemberKey) {
        pilot.push(("key", new_key()));
    }
    for (kind, entries) in [
        (Generated::PilotLogin, pilot),
        (Generated::AdminLogin, login("admin")),
        (Generated::MemberKey, vec![("key", new_key())]),
    ] {
        if !spec.generates(kind) {
            continue;
        }
        let secret = secrets.read(&kind.name(&spec.cluster)).await?;
        if secret.exists() {
            continue;
        }
        if !security.resets_passwords
            && !spec.optional_passwords
            && let Some(claim) = claim_with_data(client, secrets).await?
        {
            return Err(LockedOut { secret: secret.name(), claim }.into());
        }
        secrets.write(secret, entries).await?;
    }
    Ok(())
}

/// A PVC of the first StatefulSet on which the pilots have recorded a cluster.
async fn claim_with_data(client: &kube::Client, secrets: &Secrets) -> anyhow::Result<Option<String>> {
    let cluster = &secrets.spec.cluster;
    let path = format!("/api/v1/namespaces/{}/persistentvolumeclaims", secrets.namespace);
    for claim in objects::list(client, &path).await? {
        let metadata = &claim["metadata"];
        let Some((template_and_set, _)) = name_of(&claim).rsplit_once('-') else { continue };
        // The PVCs of `old-orders` have the same ending as those of `orders`.
        let instance = metadata["labels"]["app.kubernetes.io/instance"].as_str().unwrap_or_default();
        let is_anothers = instance.len() > cluster.len() && template_and_set.ends_with(instance);
        let is_recorded = metadata["annotations"][CLUSTER].is_string() || metadata["labels"][CLUSTER].is_string();
        if template_and_set.ends_with(&format!("-{cluster}")) && !is_anothers && is_recorded {
            return Ok(Some(name_of(&claim).to_owned()));
        }
    }
    Ok(None)
}
