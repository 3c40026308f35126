//! Imports databases from another server, while that takes no writes.

mod check;
mod copy;
mod definition;
mod expiry;
pub(crate) mod fence;
pub(crate) mod marks;
mod oplog;
mod privileges;
mod rehearsal;
mod search;
mod settings;
mod sides;
mod srv;

use crate::Mongo;
use crate::backup::catalog;
use crate::launch::Launch;
use crate::wire::WireError;
use driver_core::RenderError;
use driver_core::accounts::AccountCall;
use driver_core::import::agent::ImportDriver;
use driver_core::import::container::{Call, Importer};
use driver_core::import::{Failure, Outcome, Survey};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// The codes of a shutdown, a change of the primary, a lost cursor and an unmet write concern.
const PASSING: [i32; 13] = [43, 64, 91, 100, 175, 189, 262, 10107, 11600, 11601, 11602, 13435, 13436];

impl ImportDriver for Mongo {
    fn shared_directory(&self) -> &Path {
        &self.settings.config
    }

    fn import_program(&self, address: IpAddr) -> Result<Program, RenderError> {
        self.command(&["import"], &self.launch(address)?)
    }

    fn open_databases(&self, address: IpAddr) -> AccountCall<'_, BTreeSet<String>> {
        Box::pin(async move {
            let mut client = self.access.connect_as_member(&crate::endpoint(address)).await?;
            Ok(marks::databases(&catalog::user_items(&mut client).await?).open)
        })
    }
}

impl From<WireError> for Failure {
    fn from(error: WireError) -> Self {
        if is_refusal(&error) { Self::Refused(error.to_string()) } else { Self::Transient(error.to_string()) }
    }
}

fn is_refusal(error: &WireError) -> bool {
    matches!(error, WireError::Server { code, .. } if !PASSING.contains(code))
}

/// The inner error is the server's refusal. The outer one is a failure that another attempt may not have.
fn verdict<T>(result: Result<T, WireError>) -> Result<Result<T, WireError>, WireError> {
    match result {
        Err(error) if !is_refusal(&error) => Err(error),
        result => Ok(result),
    }
}

/// What is kept between calls.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Saved {
    /// The digest of the source's collections and indexes, from before the copy.
    schema: String,
    /// They are set at the opening, so that the copy deletes nothing before it is compared.
    expiries: Vec<expiry::Expiry>,
    /// The number and the size of the source's documents, under the fence.
    size: [i64; 2],
    /// The end of the source's oplog, under the fence.
    position: Option<[u32; 2]>,
    /// The same without the fence. The entries after it may be those of expired documents.
    unfenced_position: Option<[u32; 2]>,
}

impl Importer for Launch {
    type Saved = Saved;

    async fn check(&self, call: &Call) -> Outcome<Survey> {
        check::run(call, &mut sides::source(call).await?, &mut sides::target(self).await?).await
    }

    async fn copy(&self, call: &Call, saved: &mut Saved) -> Outcome {
        let source = &mut sides::source(call).await?;
        let schema = definition::read_all(call, source).await?;
        saved.schema = definition::digest(&schema);
        saved.expiries = copy::load(call, &schema, source, &mut sides::target(self).await?).await?;
        Ok(())
    }

    /// No proof is older than the fence.
    async fn incarnation(&self, _call: &Call) -> Outcome<String> {
        Ok(String::new())
    }

    async fn catch_up(&self, _call: &Call, _saved: &mut Saved) -> Outcome<Duration> {
        Err(Failure::Refused("MongoDB is imported only offline".to_owned()))
    }

    async fn compare(&self, call: &Call, saved: &Saved) -> Outcome {
        copy::compare(call, &mut sides::source(call).await?, &mut sides::target(self).await?, &saved.schema).await
    }

    async fn prepare(&self, call: &Call, _saved: &mut Saved) -> Outcome<Vec<String>> {
        fence::prepare(call, &mut sides::source(call).await?).await
    }

    async fn fence(&self, call: &Call, _saved: &Saved) -> Outcome {
        fence::set(self, call, true).await
    }

    async fn require_fence(&self, call: &Call) -> Outcome {
        if call.import.fences() && !fence::is_set(&mut sides::source(call).await?).await? {
            return Err(Failure::Refused("the source's fence was lifted by hand".to_owned()));
        }
        Ok(())
    }

    async fn finish(&self, call: &Call, saved: &mut Saved) -> Outcome {
        let source = &mut sides::source(call).await?;
        saved.size = check::size(call, source).await?;
        if call.import.fences() {
            saved.position = Some(oplog::position(source).await?);
        } else {
            saved.unfenced_position = oplog::searchable_position(call, source).await?;
        }
        sides::await_majority(self).await
    }

    async fn open(&self, call: &Call, saved: &Saved) -> Outcome {
        copy::open(call, &mut sides::target(self).await?, &saved.expiries).await
    }

    async fn is_written(&self, call: &Call, saved: &Saved) -> Outcome<bool> {
        let source = &mut sides::source(call).await?;
        if let Some(position) = saved.position
            && oplog::has_write_after(call, source, position, &[]).await?
        {
            return Ok(true);
        }
        if let Some(position) = saved.unfenced_position
            && oplog::has_write_after(call, source, position, &saved.expiries).await?
        {
            return Ok(true);
        }
        let size = check::size(call, source).await?;
        // The statistics count a refused write until it is rolled back.
        if let Some(position) = saved.position
            && size != saved.size
        {
            return Ok(!oplog::disproves_write(call, source, position).await?);
        }
        // Without the fence, documents go on expiring.
        Ok(if call.import.fences() { size != saved.size } else { size > saved.size })
    }

    async fn unfence(&self, call: &Call) -> Outcome {
        fence::set(self, call, false).await
    }

    async fn discard(&self, call: &Call) -> Outcome {
        copy::drop_marked(call, &mut sides::target(self).await?).await
    }

    async fn drop_scratch(&self, _call: &Call) -> Outcome {
        Ok(rehearsal::clean_up(&mut sides::target(self).await?).await?)
    }
}
