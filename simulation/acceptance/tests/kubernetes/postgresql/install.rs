//! The installation with Helm, with passwords, an application's database and TLS, and later changes of its values.

use super::client::{self, Postgres};
use crate::Outcome;
use crate::site::Site;
use crate::voters::{SET, application, await_clean, backup, power};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{Target, must};

const VALUES: &str = include_str!("../../../../../docs/examples/postgresql-values.yaml");

pub(super) async fn with_helm(site: &mut Site) -> Outcome {
    application::install::<Postgres>(site, VALUES, |_| {}).await
}

pub(super) async fn with_spares(site: &mut Site) -> Outcome {
    application::install::<Postgres>(site, VALUES, power::allow_spares).await
}

pub(super) async fn with_backups(site: &mut Site) -> Outcome {
    let to_claim = backup::create_claim(site)?;
    application::install::<Postgres>(site, VALUES, to_claim).await
}

/// Upgrades the release to its first values with these changes, each as `NAME=VALUE`.
pub(super) fn change_values(site: &Site, changes: &[&str]) -> Outcome {
    let namespace = &site.cluster.namespace;
    let changes = changes.join(",");
    site.shell
        .run(&format!("helm upgrade {SET} bootstrap/chart -n {namespace} -f values.yaml --set-string {changes}"))?;
    Ok(())
}

pub(super) async fn check_security(site: &Site) -> Outcome {
    let query = "SELECT count(*) FROM public.checked";
    let named =
        |user: &str| WriterSettings { role: Some((user.to_owned(), "wrong".to_owned())), ..site.client.clone() };
    let without_tls = WriterSettings { tls: None, ..site.client.clone() };
    let shop = WriterSettings { role: site.user(application::SECRET)?, ..site.client.clone() };
    client::await_on_all(site, query, "1").await?;
    for (settings, message) in [
        (named("admin"), "password authentication failed"),
        (named("pilotmesh_supervisor"), "pg_hba.conf rejects connection"),
        (without_tls, "pg_hba.conf rejects connection"),
        (shop, "permission denied"),
    ] {
        for pod in site.view().pods.keys() {
            let answer = client::run_as(site, &settings, pod, query).unwrap_or_else(|error| error);
            must(answer.contains(message), format!("{pod} answers {answer:?} instead of {message:?}"))?;
        }
    }
    Ok(())
}

/// It takes as long as the kubelets need to update a mounted ConfigMap.
pub(super) async fn reload_setting(site: &Site) -> Outcome {
    let (before, _) = await_clean::<Postgres>(site, 3).await?;
    let starts = || -> Result<Vec<String>, String> {
        before.pods.keys().map(|pod| client::run(site, pod, "SELECT pg_postmaster_start_time()")).collect()
    };
    let started = starts()?;
    change_values(site, &["settings.work_mem=7MB"])?;
    client::await_on_all(site, "SHOW work_mem", "7MB").await?;
    must(starts()? == started, "a server was restarted")?;
    Site::check_not_restarted(&before, &site.view())
}
