//! Notices a password that was changed with SQL, and not in its Secret.
//!
//! It is not reverted at once, because the Secret may be the second step of a rotation.

use super::password::is_of_another;
use crate::container::TaskError;
use crate::sql::{Connection, literal};
use driver_core::credentials::Credentials;

/// Watches the role of one Secret.
#[derive(Debug, Default)]
pub(super) struct Drift {
    /// The last verifier, and whether it is of another password. Computing that is costly.
    judged: Option<(String, bool)>,
}

impl Drift {
    /// Fails if the role has another password than these credentials, which must be the same in each call.
    ///
    /// A role that an administrator has locked is no fault.
    pub(super) async fn check(&mut self, session: &Connection, role: &Credentials, who: &str) -> Result<(), TaskError> {
        let name = literal(&role.username);
        let query = format!("SELECT rolpassword FROM pg_authid WHERE rolname = {name} AND rolcanlogin");
        let rows = session.poll_rows(&query).await?;
        let Some(verifier) = rows.first().map(|row| row.text(0).to_owned()) else { return Ok(()) };
        let differs = match &self.judged {
            Some((judged, differs)) if *judged == verifier => *differs,
            Some(_) | None => {
                let password = role.password.clone();
                let stored = verifier.clone();
                let verdict = tokio::task::spawn_blocking(move || is_of_another(&password, &stored)).await;
                verdict.map_err(|error| TaskError::Refused(error.to_string()))?
            }
        };
        self.judged = Some((verifier, differs));
        if differs {
            return Err(TaskError::Refused(format!(
                "{who} has another password than its Secret, until the next failover or restart: put the new password \
                 into the Secret, or set the Secret's with ALTER ROLE"
            )));
        }
        Ok(())
    }
}
