//! `pilot adopt --values` prints the chart values that run an adopted server as it runs now. It changes nothing.
//!
//! `obstacles`, `cluster` and `pod` are pure. The chart's half is in `_adopted.tpl`.

pub(super) mod cluster;
pub(super) mod obstacles;
mod pod;

use super::api::Api;
use super::object::{CONFIG_MAP, Key, Objects, SET};
use super::{AdoptArgs, database, inventory};
use crate::cli::connect;
use crate::cli::output::text::quiet;
use crate::cli::output::{Done, Reply};
use anyhow::{Error, ensure};
use bootstrap::manifest::{self, print};
use bootstrap::names;
use obstacles::{BUDGET, Obstacle};
use serde_json::Value;

pub(super) async fn run(api: &Api, args: &AdoptArgs) -> Done {
    let name = &args.name;
    let seen = read(api, name).await?;
    let superuser = args.superuser_secret.as_deref();
    let set = seen.get(SET, name).unwrap_or(&Value::Null);
    let found = obstacles::find(set, superuser, &seen);
    ensure!(found.is_empty(), refused(name, &found));
    let values = cluster::values(set, superuser, &seen).map_err(|obstacle| refused(name, &[obstacle]))?;

    if let Some(secret) = superuser
        && let Some(statement) = database::superuser_check(set)
    {
        let output = connect::query(&args.kube, name, secret, statement).await?;
        let is_superuser = output.lines().any(|line| line.trim() == database::IS_SUPERUSER);
        ensure!(is_superuser, refused(name, &[Obstacle::NotSuperuser(secret.to_owned())]));
    }
    if values["resources"]["limits"]["memory"].is_null() {
        eprintln!("The server has no memory limit, and the chart needs one: add resources.limits.memory.");
    }
    eprintln!("Nothing was changed. To install these values, follow docs/tasks/adopt.md#move-to-the-helm-chart.");
    Ok(Reply::text(yaml(&values)?))
}

async fn read(api: &Api, name: &str) -> anyhow::Result<Objects> {
    let mut seen = inventory::of_namespace(api, name).await?;
    api.list(BUDGET, &mut seen).await?;
    let keys = [Key::new(CONFIG_MAP, &names::settings(name)), cluster::account(name)];
    api.read(&keys, &mut seen).await?;
    Ok(seen)
}

fn refused(name: &str, obstacles: &[Obstacle]) -> Error {
    let lines = Vec::from_iter(obstacles.iter().map(|obstacle| quiet(&obstacle.to_string())));
    Error::msg(format!("{name} cannot move to the chart as it is, and nothing was changed:\n  {}", lines.join("\n  ")))
}

/// The manifests' printer quotes words such as `on`, which Helm would read as booleans.
pub(super) fn yaml(values: &Value) -> anyhow::Result<String> {
    let node = policies::policy::file::read_object(&format!("{values:#}"));
    let node = node.map_err(|_| Error::msg("the values cannot be written as YAML: please report this bug"))?;
    let tree = manifest::Value::from(&node);
    Ok(print::document(&tree.map().cloned().unwrap_or_default())?)
}
