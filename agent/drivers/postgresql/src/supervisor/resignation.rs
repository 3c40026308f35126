//! Lets another member's pilot stop a primary whose own pilot is down, as cleanly as in a switchover.
//!
//! The request is a session of the pilots' role with a certain name, because nothing else reaches into that pod.

use super::Input;
use super::server::Server;
use super::session::Session;
use crate::access::Access;
use crate::link::Request;
use crate::sql::{SqlError, literal};
use election::Term;
use election::command::{Command, Order};
use std::convert::Infallible;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::sleep;

/// The pilot reports twice a second.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(200);
const REQUEST_LASTS: Duration = Duration::from_secs(3);

fn session_name(term: u64) -> String {
    literal(&format!("pilotmesh resign {term}"))
}

/// Requests the resignation of the primary of this term.
pub(crate) async fn request(access: &Access, primary: IpAddr, term: u64) -> Result<(), SqlError> {
    let session = access.member(primary).await?;
    session.execute(&format!("SET application_name = {}", session_name(term))).await?;
    sleep(REQUEST_LASTS).await;
    Ok(())
}

pub(super) async fn watch(server: &Server, term: Term) -> Infallible {
    let access = &server.launch.access;
    let mut session = Session::observing(access);
    loop {
        let silence = server.closed().heard.elapsed();
        if silence < SILENT_AFTER {
            session.close();
            sleep(SILENT_AFTER - silence).await;
            continue;
        }
        if is_requested(access, &mut session, term).await == Ok(true) {
            tracing::warn!("resigning at another member's request, because this pod is not ready");
            // This fails only while the supervisor exits.
            let _ = server.inputs.send(Input::Request(Request::Command(Command { term, order: Order::Resign })));
        }
        sleep(LOOK_EVERY).await;
    }
}

async fn is_requested(access: &Access, session: &mut Session<'_>, term: Term) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT 1 FROM pg_stat_get_activity(NULL) WHERE application_name = {} AND pg_get_userbyid(usesysid) = {}",
        session_name(term.0.into()),
        literal(&access.pilot()?.username)
    );
    Ok(!session.rows(&query).await?.is_empty())
}
