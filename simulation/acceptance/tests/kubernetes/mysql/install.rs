//! The installation with Helm, with passwords, an application's database and TLS.

use super::client::{self, MySql};
use crate::Outcome;
use crate::site::Site;
use crate::voters::{application, backup};
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::must;

const VALUES: &str = include_str!("../../../../../docs/examples/mysql-values.yaml");

pub(super) async fn with_helm(site: &mut Site) -> Outcome {
    application::install::<MySql>(site, VALUES, |_| {}).await
}

pub(super) async fn with_backups(site: &mut Site) -> Outcome {
    let to_claim = backup::create_claim(site)?;
    let change = |values: &mut serde_json::Value| {
        to_claim(values);
        // The chart's default, which leaves room for the second server of a restore.
        values["resources"]["limits"]["memory"] = "2Gi".into();
    };
    application::install::<MySql>(site, VALUES, change).await
}

pub(super) async fn check_security(site: &Site) -> Outcome {
    let user = |role| WriterSettings { role, ..site.client.clone() };
    let refused = [
        (user(Some(("admin".to_owned(), "wrong".to_owned()))), "ERROR 1045"),
        (user(Some(("root".to_owned(), String::new()))), "ERROR 1045"),
        (WriterSettings { tls: None, ..site.client.clone() }, "ERROR 3159"),
        (user(site.user(application::SECRET)?), "ERROR 1142"),
    ];
    let sql = "SELECT COUNT(*) FROM checked.checked";
    for pod in site.view().pods.keys() {
        for (settings, code) in &refused {
            let result = client::run_as(site, settings, pod, sql);
            let is_refused = result.as_ref().is_err_and(|error| error.contains(code));
            must(is_refused, format!("{pod} answers {result:?} instead of {code}"))?;
        }
        client::check_result(site, pod, sql, "1")?;
    }
    Ok(())
}
