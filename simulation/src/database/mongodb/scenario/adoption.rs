//! Pilots take over the data of a replica set that ran without them.

use super::{Mongo, primary};
use crate::database::mongodb::client::ROWS;
use crate::database::mongodb::plain::{Member, PlainSet};
use crate::database::mongodb::pymongo::{Connection, PATIENT};
use crate::database::mongodb::servers::DATA;
use crate::sandbox::addresses;
use crate::scenario::sandbox::voters::writer::Written;
use crate::scenario::sandbox::voters::{Inspector, WITHIN};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::{Value, json};
use std::time::Instant;

/// Three plain members stop. The pods then start on their volumes as the same members of the same set.
pub(super) async fn adopt(stage: &mut Stage) -> Result<(), StoryError> {
    let members = [0_u8, 1, 2].map(|ordinal| {
        let name = stage.pod_name(ordinal.into());
        let address = addresses::peer_of_ordinal(stage.sandbox.options().octet, ordinal);
        Member { data: stage.sandbox.data_directory(&name).join(DATA), name, address }
    });
    let plain = PlainSet::form(&stage.sandbox, &members, json!({})).await?;
    let written = Written { directory: "before-adoption".to_owned(), numbers: (0..100).collect() };
    let documents = written.numbers.iter().map(|number| json!({ "_id": number })).collect();
    plain.connect().insert(&written.directory, ROWS, documents, PATIENT).await.map_err(failed)?;
    let before = membership(&plain.connect()).await?;
    plain.stop().await?;

    let begun = Instant::now();
    stage.sandbox.scale(3)?;
    stage.until("the adopted members", WITHIN, |seen| seen.is_settled(3)).await?;
    Mongo::await_clean(stage).await?;
    let after = membership(&primary(stage)?).await?;
    must(after == before, format!("the replica set was {before} and is {after}"))?;
    written.check(stage).await?;
    stage.evidence.step("adopt 3 members", begun.elapsed(), None, "the same configuration, and all documents");
    Ok(())
}

async fn membership(primary: &Connection) -> Result<Value, StoryError> {
    let reply = primary.admin("replSetGetConfig").await.map_err(failed)?;
    Ok(json!({ "id": reply["config"]["settings"]["replicaSetId"], "members": reply["config"]["members"] }))
}
