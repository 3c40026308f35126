//! The upgrade from 17 to 18 with `upgradeFrom`.

use super::client::{Postgres, await_on_all};
use super::install::{change_values, with_backups};
use crate::Outcome;
use crate::observe::View;
use crate::site::Site;
use crate::voters::adopt::await_pods;
use crate::voters::{approval_in, await_clean, eventually, keys, run_pilot};
use simulation::scenario::{ScenarioError, must};

pub(super) const PREVIOUS_IMAGE: &str = "PILOT_E2E_POSTGRESQL_17_IMAGE";
const NEXT_IMAGE: &str = "PILOT_E2E_POSTGRESQL_18_IMAGE";
const MAJOR: &str = "SELECT current_setting('server_version_num')::int / 10000";

fn image(variable: &str) -> Result<String, String> {
    std::env::var(variable).map_err(|_| format!("set {variable}"))
}

/// The changes to the values that select 18.
fn next_release() -> Result<String, String> {
    let next = image(NEXT_IMAGE)?;
    Ok(format!("image={next},version={}", next.rsplit(':').next().unwrap_or_default()))
}

pub(super) async fn install_previous(site: &mut Site) -> Outcome {
    site.image = image(PREVIOUS_IMAGE)?;
    with_backups(site).await
}

/// The pods roll to the new image and go on running 17, until the approval.
pub(super) async fn to_next(site: &Site) -> Outcome {
    let (_, before) = await_clean::<Postgres>(site, 3).await?;
    change_values(site, &[&next_release()?, &format!("upgradeFrom={}", site.image)])?;
    let list = site.command("pilot approve -n shop")?;
    let approve = eventually(|| approval_in(&run_pilot(site, &list)?).map_err(ScenarioError::from)).await?;
    let next = image(NEXT_IMAGE)?;
    let has_rolled =
        |view: &View| view.ready() == 3 && view.pods.values().all(|pod| pod["spec"].to_string().contains(&next));
    site.until("three pods with the new image", has_rolled).await?;
    run_pilot(site, &site.command("pilot backup verify ")?)?;
    await_on_all(site, MAJOR, "17").await?;
    keys::await_more(site).await?;

    run_pilot(site, &approve)?;
    await_on_all(site, MAJOR, "18").await?;
    let (_, after) = await_clean::<Postgres>(site, 3).await?;
    must(before.voters == after.voters, format!("the voters were {:?} and are {:?}", before.voters, after.voters))?;
    keys::await_more(site).await
}

pub(super) async fn drop_previous(site: &Site) -> Outcome {
    change_values(site, &[&next_release()?])?;
    await_pods(site, "pods without the previous image", |pod| !pod["spec"].to_string().contains(&site.image)).await?;
    await_clean::<Postgres>(site, 3).await?;
    keys::await_more(site).await
}
