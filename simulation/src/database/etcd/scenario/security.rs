//! Passwords and TLS.

use super::{Etcd, admin, await_clean, contacts, eventually, items, keys};
use crate::database::etcd::etcdctl::etcdctl;
use crate::database::etcd::gateway::{Gateway, GatewayError, PATIENT, RANGE, everything};
use crate::sandbox::certificates::Secret;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::secrets::{TLS, certificate, create_passwords, of_new_authority};
use crate::scenario::sandbox::voters::certificates::{await_served, mount};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, roll, voters};
use crate::scenario::steps as shared;
use std::cell::Cell;
use std::time::{Duration, Instant};

const PROBE_EVERY: Duration = Duration::from_millis(50);

/// A client without a user tries to read all the time while the cluster forms.
pub(super) async fn form_closed(stage: &mut Stage) -> Result<(), StoryError> {
    let refusals = Cell::new(0);
    let change = tokio::select! {
        formed = shared::form(&*stage, 3) => formed?,
        error = read_anonymously(stage, &refusals) => return Err(error),
    };
    must(refusals.get() > 0, "the anonymous client never reached a member")?;
    let seen = format!("all {} anonymous reads were refused", refusals.get());
    stage.evidence.step("form 3 members", change.took, Some(change.in_database), seen);
    await_clean(stage).await.map(drop)
}

/// Returns only if a read succeeds.
async fn read_anonymously(stage: &Stage, refusals: &Cell<u32>) -> StoryError {
    loop {
        tokio::time::sleep(PROBE_EVERY).await;
        // The certificates are created with the first pod.
        let Ok(admin) = admin(stage) else { continue };
        let anonymous = WriterSettings { role: None, ..admin };
        for member in contacts(stage) {
            match Gateway::new(&[member], &anonymous).ask_once(RANGE, &everything(), 10 * PROBE_EVERY).await {
                Ok(_) => return failed(format!("{member} answered a client without a user")),
                Err(GatewayError::Refused { .. }) => refusals.set(refusals.get() + 1),
                Err(GatewayError::Timeout | GatewayError::Transport(_)) => {}
            }
        }
    }
}

/// Every member lets in the administrator and `root`, and nobody without a password or without TLS.
pub(super) async fn access_is_restricted(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let admin = admin(stage)?;
    let (name, password) = admin.role.clone().unwrap_or_default();
    let with = |role: Option<(String, String)>| WriterSettings { role, ..admin.clone() };
    let clients = [
        ("the administrator", admin.clone(), true),
        ("root", with(Some(("root".to_owned(), password))), true),
        ("a client without a user", with(None), false),
        ("a client with a wrong password", with(Some((name, "wrong".to_owned()))), false),
        ("a client without TLS", WriterSettings { tls: None, ..admin.clone() }, false),
    ];
    for member in contacts(stage) {
        for (who, settings, is_allowed) in &clients {
            let result = Gateway::new(&[member], settings).ask_once(RANGE, &everything(), PATIENT).await.map(drop);
            must(result.is_ok() == *is_allowed, format!("{member} answered {who} with {result:?}"))?;
        }
    }
    let list = etcdctl(&stage.sandbox, "member list").await?;
    let mut urls = items(&list["members"]).iter().flat_map(|member| items(&member["peerURLs"]));
    let are_encrypted = urls.all(|url| url.as_str().is_some_and(|url| url.starts_with("https://")));
    must(are_encrypted, format!("a peer URL has no TLS: {list}"))?;
    stage.evidence.fact("access", "only with TLS and a password; all peer URLs have TLS", true);
    Ok(())
}

/// An open cluster gets passwords. They stay, so this is the last scenario of its line.
pub(super) async fn passwords_are_added(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let anonymous = admin(stage)?;
    must(anonymous.role.is_none(), "the cluster has passwords already")?;
    let written = keys::write_some(stage).await?;

    let begun = Instant::now();
    create_passwords(&stage.sandbox.options().layout).map_err(failed)?;
    roll::roll_by(stage, "restart with passwords", |sandbox| sandbox.set_database_env("PASSWORDS", "on")).await?;
    for member in contacts(stage) {
        eventually(async || {
            let result = Gateway::new(&[member], &anonymous).ask_once(RANGE, &everything(), PATIENT).await.map(drop);
            let needs_user = result.as_ref().is_err_and(|error| error.to_string().contains("user name is empty"));
            must(needs_user, format!("{member} answered a client without a user with {result:?}"))
        })
        .await?;
    }
    await_clean(stage).await?;
    written.check(stage).await?;
    let seen = "every member refuses a client without a user; the administrator reads the earlier keys";
    stage.evidence.step("passwords added", begun.elapsed(), None, seen);
    keys::write(stage).await
}

/// The manual's procedure for a new CA, which etcd reads only when it starts.
pub(super) async fn authority_is_changed(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (await_clean(stage).await?, Instant::now());
    let old = certificate(&stage.sandbox.options().layout, TLS).map_err(failed)?;
    let new = of_new_authority(stage.sandbox.options().octet).map_err(failed)?;
    let both = format!("{}{}", old.authority, new.authority);

    mount(stage, &Secret { authority: both.clone(), ..old })?;
    // The client reads `ca.crt` when it starts, too.
    keys::write(stage).await?;
    voters::operations::rolling_restart::<Etcd>(stage).await?;

    mount(stage, &Secret { authority: both, ..new.clone() })?;
    await_served(stage, &new).await?;

    mount(stage, &new)?;
    voters::operations::rolling_restart::<Etcd>(stage).await?;
    shared::check_same_members(&before, &await_clean(stage).await?)?;
    keys::write(stage).await?;
    stage.evidence.step("CA changed", begun.elapsed(), None, "two rolling restarts; the same members, and all keys");
    Ok(())
}
