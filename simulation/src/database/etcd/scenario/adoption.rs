//! Pilots take over the data of a cluster that ran without them.

use super::keys::Written;
use super::{WITHIN, admin, await_clean, statuses};
use crate::database::etcd::gateway::{Gateway, PATIENT, number};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::database::etcd::servers::DATA;
use crate::database::etcd::{ENTRY, addresses};
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::scenario::rows::await_first;
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Instant;
use tokio::sync::watch;

/// Three plain members, formed all at once, stop. The pods then start on their volumes as the same members.
pub(super) async fn adopt(stage: &mut Stage) -> Result<(), StoryError> {
    let member = |ordinal: u8| {
        let name = stage.pod_name(ordinal.into());
        let peer_address = addresses::peer_of_ordinal(stage.sandbox.options().octet, ordinal);
        Member { data: stage.sandbox.data_directory(&name).join(DATA), name, peer_address }
    };
    let plain = PlainCluster::start(&stage.sandbox, &[0, 1, 2].map(member)).await?;
    let directory = "before-adoption".to_owned();
    let settings = WriterSettings { keyspace: directory.clone(), ..admin(stage)? };
    let gateway = Gateway::new(&plain.contacts, &settings);
    let list = gateway.ask("/v3/cluster/member/list", &json!({}), PATIENT).await.map_err(failed)?;
    let before: BTreeSet<u64> = super::items(&list["members"]).iter().map(|member| number(&member["ID"])).collect();
    let (_contacts, receiver) = watch::channel(plain.contacts.clone());
    let mut writer = RowWriter::start(&ENTRY, receiver, settings);
    await_first(&writer, WITHIN).await?;
    writer.stop().await;
    plain.stop().await?;

    let begun = Instant::now();
    stage.sandbox.scale(3)?;
    stage.until("the adopted members", WITHIN, |seen| seen.is_settled(3)).await?;
    await_clean(stage).await?;
    let after: BTreeSet<u64> =
        statuses(stage).await?.iter().filter_map(|status| status["header"]["member_id"].as_u64()).collect();
    must(after == before, format!("the member IDs were {before:?} and are {after:?}"))?;
    Written { directory, numbers: writer.numbers() }.check(stage).await?;
    stage.evidence.step("adopt 3 members", begun.elapsed(), None, "the same member IDs, and all keys");
    Ok(())
}
