//! The errors of an application that uses the write Service, and never retries.

use super::{PATIENT, Session, Target, primary};
use crate::sandbox::routing::Routing;
use crate::sandbox::write_service::WriteService;
use crate::scenario::sandbox::voters::admin;
use crate::scenario::sandbox::{Stage, StoryError, failed, must, roll};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::sleep;

const TRANSACTION: Duration = Duration::from_millis(300);

#[derive(Default)]
struct Counts {
    committed: Cell<u32>,
    aborted: Cell<u32>,
    refused: Cell<u32>,
    /// Connections whose next transaction has failed at its first statement.
    closed: Cell<u32>,
}

fn count(counter: &Cell<u32>) {
    counter.update(|value| value + 1);
}

impl Counts {
    async fn run_client(&self, target: &Target) {
        loop {
            match target.log_in().await {
                Ok(session) => self.use_until_it_fails(&session).await,
                Err(_) => {
                    count(&self.refused);
                    sleep(TRANSACTION).await;
                }
            }
        }
    }

    async fn use_until_it_fails(&self, session: &Session) {
        while session.run("BEGIN; INSERT INTO public.payments DEFAULT VALUES", PATIENT).await.is_ok() {
            sleep(TRANSACTION).await;
            if session.run("COMMIT", PATIENT).await.is_err() {
                return count(&self.aborted);
            }
            count(&self.committed);
        }
        count(&self.closed);
    }
}

/// A rolling restart aborts no transaction.
pub(in crate::database::postgresql) async fn roll(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute("CREATE TABLE IF NOT EXISTS public.payments ()").await?;
    let service = WriteService::start(Routing::of(&stage.sandbox)).await.map_err(failed)?;
    let target = Target::member(service.address, &admin(stage)?);
    let counts = Counts::default();
    let client = || counts.run_client(&target);
    tokio::select! {
        _ = async { tokio::join!(client(), client(), client(), client()) } => {}
        rolled = roll::roll(stage) => rolled?,
    }
    let [committed, aborted, refused, closed] =
        [counts.committed, counts.aborted, counts.refused, counts.closed].map(Cell::into_inner);
    let seen = format!(
        "{committed} transactions committed, {aborted} aborted, {refused} connections refused, {closed} closed between \
         transactions"
    );
    must(committed > 0 && aborted == 0, seen.as_str())?;
    stage.evidence.fact("four clients that never retry", seen, true);
    Ok(())
}
