//! The policy file, and what was accepted of it last.
//!
//! A file with faults changes nothing: neither for a pilot that runs, nor for one that is started again, whose database could
//! not start without it. So the text accepted last is kept on the member's volume.

use super::AgentError;
use crate::machine::Machine;
use crate::machine::keeper::Disk;
use crate::state_file::{DEFAULT_CAPACITY, Loaded};
use policies::policy::Policy;
use std::path::{Path, PathBuf};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// After so many looks it is told that the file cannot be read: a mount that is swapped is back before.
const PATIENCE: u32 = 10;

/// An invalid file, and what is in effect instead.
#[derive(Clone)]
pub(super) struct Rejection {
    pub(super) rejected: String,
    pub(super) accepted: String,
    faults: String,
}

/// A policy file that is looked at again and again.
pub(super) struct PolicyFile {
    path: PathBuf,
    /// What it said when it was read last, faults or not.
    text: Option<String>,
    /// So many looks could not read it since.
    unread: u32,
    accepted: watch::Sender<String>,
    rejection: watch::Sender<Option<Rejection>>,
    keeps: JoinHandle<()>,
}

impl PolicyFile {
    /// Reads the file. Where it is refused, the policy accepted last is in force, whose text is kept at `kept`. A new member asks
    /// `from_peers` for it, with the refused text.
    ///
    /// # Errors
    /// When the file is refused and none was ever accepted: whoever has just written it is looking.
    pub(super) async fn open<F: Future<Output = Option<String>>>(
        machine: &impl Machine,
        path: &Path,
        kept: &Path,
        from_peers: impl FnOnce(String) -> F,
    ) -> Result<(Self, Policy), AgentError> {
        let (disk, mut before) = match machine.memory(kept) {
            Ok((disk, loaded)) => (Some(disk), text_of(loaded)),
            Err(error) => {
                tracing::warn!(%error, "cannot save the accepted policy: the pilot will fail to start if the policy file is invalid at \
                     that time");
                (None, None)
            }
        };
        let (accepted, newest) = watch::channel(before.clone().unwrap_or_default());
        let found = std::fs::read(path).and_then(policies::policy::yaml::decode);
        let judged = match &found {
            Ok(text) => judge(path, text, &accepted),
            Err(error) => Err(format!("cannot read the policy file {}: {error}", path.display())),
        };
        let faults = if found.is_ok() { judged.as_ref().err().cloned() } else { None };
        if let (Some(_), None, Ok(text)) = (&faults, &before, &found) {
            before = from_peers(text.clone()).await;
            accepted.send_replace(before.clone().unwrap_or_default());
        }
        let policy = match (judged, before.map(|text| Policy::parse(&text, &kept.display().to_string()))) {
            (Ok(policy), _) => policy,
            (Err(faults), Some(Ok(last))) => {
                tracing::error!(hash = %last.hash(), "the policy file is invalid, so the last accepted policy stays in effect:\n{faults}");
                last
            }
            // What another version has accepted may be refused by this one.
            (Err(faults), None | Some(Err(_))) => return Err(AgentError::Policy(faults)),
        };
        let keeps = tokio::spawn(keep(machine.clone(), disk, newest));
        let rejection = watch::Sender::new(None);
        let file = Self { path: path.to_owned(), text: found.ok(), unread: 0, accepted, rejection, keeps };
        file.set_faults(faults);
        Ok((file, policy))
    }

    fn set_faults(&self, faults: Option<String>) {
        let accepted = self.accepted.borrow().clone();
        let rejection =
            faults.zip(self.text.clone()).map(|(faults, rejected)| Rejection { rejected, accepted, faults });
        self.rejection.send_replace(rejection);
    }

    pub(super) fn rejections(&self) -> watch::Receiver<Option<Rejection>> {
        self.rejection.subscribe()
    }

    /// Why the file is not in effect, on one line.
    pub(super) fn error(&self) -> Option<String> {
        let name = self.path.file_name()?.to_string_lossy();
        let faults = self.rejection.borrow().as_ref()?.faults.replace(&self.path.display().to_string(), &name);
        Some(faults.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("; "))
    }

    /// Looks again: nothing where the file is as it was.
    pub(super) fn look(&mut self) -> Option<Result<Policy, String>> {
        match std::fs::read(&self.path).and_then(policies::policy::yaml::decode) {
            Ok(text) => {
                self.unread = 0;
                if self.text.as_ref() == Some(&text) {
                    return None;
                }
                let judged = judge(&self.path, &text, &self.accepted);
                self.text = Some(text);
                self.set_faults(judged.as_ref().err().cloned());
                Some(judged)
            }
            Err(error) => {
                self.unread = self.unread.saturating_add(1);
                if self.unread == PATIENCE {
                    let path = self.path.display();
                    tracing::warn!(%path, %error, "cannot read the policy file, so the last accepted policy stays in effect");
                }
                None
            }
        }
    }

    /// Returns when what was accepted is kept, or cannot be.
    pub(super) async fn end(self) {
        drop(self.accepted);
        if let Err(error) = self.keeps.await {
            tracing::error!(%error, "the task that saves the accepted policy failed");
        }
    }
}

/// The policy that a file means; its text is kept where it has no faults.
fn judge(path: &Path, text: &str, accepted: &watch::Sender<String>) -> Result<Policy, String> {
    let policy = Policy::parse(text, &path.display().to_string()).map_err(|faults| faults.to_string())?;
    accepted.send_if_modified(|last| {
        let changed = last != text;
        text.clone_into(last);
        changed
    });
    Ok(policy)
}

fn text_of(loaded: Loaded) -> Option<String> {
    match loaded {
        // An older one was accepted, too.
        Loaded::Good(bytes) | Loaded::GoodButSuspect { bytes, .. } => String::from_utf8(bytes).ok(),
        Loaded::Fresh => None,
        Loaded::Damaged { reason } => {
            tracing::warn!(%reason, "the saved copy of the last accepted policy is damaged");
            None
        }
    }
}

/// Writes what was accepted, beside the loop: the volume may be slow.
async fn keep<D: Disk>(machine: impl Machine, disk: Option<D>, mut accepted: watch::Receiver<String>) {
    let Some(mut disk) = disk else { return };
    while accepted.changed().await.is_ok() {
        let text = accepted.borrow_and_update().clone();
        let bytes = text.len();
        if bytes > DEFAULT_CAPACITY as usize {
            tracing::warn!(
                "the policy file has {bytes} bytes but only {DEFAULT_CAPACITY} can be saved as a fallback: shorten \
                 its comments"
            );
            continue;
        }
        let written = machine.beside(move || {
            let written = disk.write(text.as_bytes());
            (disk, written)
        });
        match written.await {
            Ok((back, written)) => {
                disk = back;
                if let Err(error) = written {
                    tracing::warn!(%error, "cannot save the accepted policy: the pilot will start with an older one if the policy file \
                         is invalid at that time");
                }
            }
            Err(error) => {
                tracing::error!(%error, "the task that saves the accepted policy failed");
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Host;

    const GOOD: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: NAME }\nspec: {}\n";

    struct Place(tempfile::TempDir);

    impl Place {
        fn file(&self) -> PathBuf {
            self.0.path().join("policy.yaml")
        }

        fn write(&self, text: &str) {
            std::fs::write(self.file(), text).expect("written");
        }

        /// One start of a pilot, this done while it runs, and its end; the name of the policy that it started with.
        async fn start(&self, then: impl FnOnce(&mut PolicyFile)) -> Result<String, String> {
            let opened =
                PolicyFile::open(&Host, &self.file(), &self.0.path().join("policy.state"), |_| async { None }).await;
            let (mut file, policy) = opened.map_err(|error| error.to_string())?;
            then(&mut file);
            file.end().await;
            Ok(policy.name)
        }
    }

    #[tokio::test]
    async fn new_member_keeps_the_policy_of_its_peers_and_reports_the_file() {
        let place = Place(tempfile::tempdir().expect("a folder"));
        place.write("spec: 7");
        let from_peers =
            |rejected: String| async move { (rejected == "spec: 7").then(|| GOOD.replace("NAME", "theirs")) };
        let kept = place.0.path().join("policy.state");
        let (file, policy) = PolicyFile::open(&Host, &place.file(), &kept, from_peers).await.expect("opened");
        assert_eq!(policy.name, "theirs");
        file.end().await;
        let correct = |file: &mut PolicyFile| {
            assert!(file.error().is_some_and(|error| error.contains("spec")));
            place.write(&GOOD.replace("NAME", "own"));
            file.look();
            assert_eq!(file.error(), None);
        };
        assert_eq!(place.start(correct).await, Ok("theirs".to_owned()));
    }

    #[tokio::test]
    async fn a_pilot_starts_with_the_policy_accepted_last_where_its_file_has_faults_or_is_missing() {
        let place = Place(tempfile::tempdir().expect("a folder"));
        assert!(place.start(|_| {}).await.is_err_and(|error| error.contains("policy.yaml")), "none was ever accepted");
        place.write("spec: 7");
        assert!(place.start(|_| {}).await.is_err_and(|error| error.contains("spec")), "nor has this one been");

        place.write(&GOOD.replace("NAME", "first"));
        let change = |file: &mut PolicyFile| {
            place.write(&GOOD.replace("NAME", "second"));
            assert!(file.look().is_some_and(|judged| judged.is_ok_and(|policy| policy.name == "second")));
            place.write("spec: 7");
            assert!(file.look().is_some_and(|judged| judged.is_err()));
            assert!(file.look().is_none(), "it is told once");
        };
        assert_eq!(place.start(change).await, Ok("first".to_owned()));

        assert_eq!(place.start(|_| {}).await, Ok("second".to_owned()));
        std::fs::remove_file(place.file()).expect("it was there");
        let mended = |file: &mut PolicyFile| {
            assert!(file.look().is_none());
            place.write(&GOOD.replace("NAME", "third"));
            assert!(file.look().is_some_and(|judged| judged.is_ok()));
        };
        assert_eq!(place.start(mended).await, Ok("second".to_owned()));
        place.write("");
        assert_eq!(place.start(|_| {}).await, Ok("third".to_owned()));
    }
}
