//! Keeps the pilots' roles usable, and reports a refused login as that.

use super::closed::STOPPED_PRIMARY;
use super::postmaster::Postmaster;
use super::server::{CLUSTER_STATE, Server};
use super::session::Session;
use super::{fence, refused, subscriptions, unlogged, waiting};
use crate::access::SUPERVISOR;
use crate::container::TaskError;
use crate::container::accounts::{Keeper, supervisor_role};
use crate::sql::SqlError;
use election::Term;
use rustix::process::Signal;
use std::convert::Infallible;
use std::time::Duration;
use steps::database::postgresql::observation::Receiver;
use tokio::time::{sleep, timeout};

/// The name of the check that the accounts are applied, and can log in.
pub(super) const CHECK: &str = "accounts";
const EVERY: Duration = Duration::from_secs(1);
/// A user's open transaction may hold a role's lock, and creating a database copies its template.
const APPLY_WITHIN: Duration = Duration::from_secs(60);
/// The standbys may need these changes to connect. If a failover loses one, the next primary repeats it.
const WITHOUT_STANDBYS: &str = "SET synchronous_commit = local; SET lock_timeout = '5s'";
/// So many logins in a row must be refused before that has a consequence.
const LASTING: u32 = 3;
/// Single-user mode gets only cleanly stopped data.
const STOP_WITHIN: Duration = Duration::from_secs(600);

/// On the primary, applies the Secrets, repairs the pilots' roles, and makes new subscriptions durable.
pub(super) async fn keep(server: &Server) -> Infallible {
    let mut session = Session::lasting(&server.launch.access, APPLY_WITHIN);
    let mut keeper = Keeper::default();
    let mut refusals = 0;
    loop {
        let login = session.connection().await.map(drop);
        refusals = if login.as_ref().is_err_and(SqlError::is_refused_login) { refusals + 1 } else { 0 };
        let result = match login {
            Ok(()) => pass(server, &mut session, &mut keeper).await,
            Err(error) => Err(error.into()),
        };
        if matches!(result, Err(TaskError::Sql(SqlError::TimedOut))) {
            session.close();
        }
        report(server, result.err().and_then(problem));
        if refusals == LASTING
            && let Some(postmaster) = server.postmaster()
        {
            tracing::warn!("stopping the server, because only a promotion can now repair the role {SUPERVISOR}");
            postmaster.signal(Signal::INT);
        }
        sleep(EVERY).await;
    }
}

/// A server that starts or stops says nothing about its accounts, and the member's phase shows that it is down.
fn problem(error: TaskError) -> Option<String> {
    let is_down = matches!(error, TaskError::Sql(SqlError::NotAccepting(_) | SqlError::Unreachable(_)));
    (!is_down).then(|| format!("the accounts in the Secrets are not applied: {error}"))
}

async fn pass(server: &Server, session: &mut Session<'_>, keeper: &mut Keeper) -> Result<(), TaskError> {
    let connection = session.connection().await?;
    connection.execute(WITHOUT_STANDBYS).await?;
    let applied = keeper.pass(connection, &server.launch).await;
    if let Err(error) = subscriptions::make_durable(connection).await {
        tracing::warn!(%error, "cannot set synchronous_commit for new subscriptions");
    }
    if fence::is_set(&server.launch)
        && let Err(error) = subscriptions::disable(connection).await
    {
        tracing::warn!(%error, "cannot disable the subscriptions of a fenced site");
    }
    applied
}

/// On a standby, reports if it does not stream because a login is refused.
pub(super) async fn watch_logins(server: &Server) -> Infallible {
    let mut refusals = 0;
    loop {
        sleep(EVERY).await;
        let is_streaming = server.seen().receiver == Receiver::Streaming;
        let problem = if is_streaming { None } else { refused_login(server).await };
        refusals = if problem.is_some() { refusals + 1 } else { 0 };
        if refusals == 0 || refusals >= LASTING {
            report(server, problem);
        }
    }
}

async fn refused_login(server: &Server) -> Option<String> {
    let member = &server.launch.name;
    let address = server.address(server.upstream().await?.primary)?;
    let error = server.launch.access.member(address).await.err().filter(SqlError::is_refused_login)?;
    Some(format!(
        "{member} cannot replicate, because the primary refuses its login ({error}): check that both pods have the same \
         pilots' Secret. No data is lost"
    ))
}

fn report(server: &Server, problem: Option<String>) {
    server.observe(|seen| {
        let before = seen.checks.remove(CHECK).flatten();
        if let Some(problem) = &problem
            && before.as_ref() != Some(problem)
        {
            tracing::warn!("{problem}");
        }
        seen.checks.insert(CHECK.to_owned(), problem);
    });
}

/// Repairs the supervisor's role on a server that is being promoted, and refuses its login. It does nothing until the
/// promotion has ended, and then always fails, because the server has stopped.
///
/// No session can do that, and single-user mode cannot run on a standby. To the election, this is a primary that has crashed
/// after a commit that no standby has acknowledged.
pub(super) async fn repair_promoted(server: &Server, postmaster: &Postmaster, term: Term) -> Result<(), TaskError> {
    let data = &server.launch.files.data_dir;
    if postmaster.binaries.control(data).await?.text(CLUSTER_STATE) != Some("in production") {
        return Ok(());
    }
    server.on_volume(unlogged::reveal).await?;
    server.stop(STOP_WITHIN).await;
    let control = postmaster.binaries.control(data).await?;
    if control.text(CLUSTER_STATE) != Some(STOPPED_PRIMARY) || control.timeline() != Some(term) {
        return Err(refused(format!(
            "the role {SUPERVISOR} cannot log in, and the server did not stop for its repair"
        )));
    }
    let command = server.single_user(&postmaster.binaries).await?;
    let repair = timeout(APPLY_WITHIN, supervisor_role::write_offline(&server.launch, command));
    waiting::showing_progress(server, repair).await.map_err(|_| SqlError::TimedOut)??;
    Err(refused(format!("the role {SUPERVISOR} could not log in. It is repaired, and another election follows")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopping_server_is_no_problem_of_its_accounts() {
        let reported = |error: SqlError| problem(error.into()).is_some();
        assert!(!reported(SqlError::NotAccepting("the database system is shutting down".to_owned())));
        assert!(!reported(SqlError::Unreachable("terminating connection".to_owned())));
        assert!(reported(SqlError::Denied("role is not permitted to log in".to_owned())));
    }
}
