//! Keeps a copy of a volume, such as a restored snapshot, from voting. It may have forgotten promises and commits.
//!
//! A volume notes the UID of its PVC before it first votes. On another PVC it does not start, and it gives up its identity once
//! the other members are seen to commit without it. It is then replaced like a lost volume.
//!
//! If a majority are copies, the user writes one word to a majority, which derive a new lineage from it and elect a primary.
//! The others are replaced. The approval of a restored namespace does the same, with the new cluster ID as the word.

use crate::Postgresql;
use crate::volume::{CLAIM, Files, Member, RESTORED};
use driver_core::mesh::Surroundings;
use driver_core::{member, notes};
use election::{Lsn, Term, VoterId};
use protocol::id::Uid;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use steps::database::postgresql::Lineage;
use steps::database::postgresql::peer::Envelope;
use tokio::sync::watch;

/// A note in the configuration directory, so that only the first pilot of a pod needs the API.
const POD_CLAIM: &str = "pod-claim";
/// How long a start waits for the API's answer before it is refused and repeated.
const KNOWN_WITHIN: Duration = Duration::from_secs(2);
/// An accepted copy skips this many terms. A later snapshot or an original volume may have timelines that it has not heard of,
/// and would take a new one with the same number for its own.
const SKIPPED_TERMS: u32 = 100;

/// Why a volume must not vote.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClaimError {
    #[error("the Kubernetes API has not yet confirmed that this pod's PVC is the one that the member voted on")]
    Unknown,
    #[error(
        "this volume is a copy from another PVC, and may lack commits. It is replaced once the other members have a \
         primary, so wait if you have run `pilot approve`. Otherwise, if a majority are copies, and you accept that loss, \
         write the same new word, such as the time, to {} on just enough of the most recent ones to make a majority",
        note.display()
    )]
    Copied { note: PathBuf },
    #[error("cannot use the note of the volume's PVC: {0}")]
    Volume(#[from] io::Error),
}

/// Publishes the UID of this pod's PVC. Returns when the pilot exits.
pub(super) async fn learn(driver: &Postgresql, pod: &Uid, mut surroundings: watch::Receiver<Surroundings>) {
    let config = &driver.settings.config;
    let own = pod.clone();
    let remembered = member::unblocked(config.clone(), move |config| Ok(recall(config, &own))).await;
    driver.live.claim.send_replace(remembered.ok().flatten());
    loop {
        let confirmed = surroundings.borrow_and_update().claim.clone();
        if let Some(claim) = confirmed
            && driver.live.known_claim().as_ref() != Some(&claim)
        {
            let text = format!("{pod} {claim}");
            driver.live.claim.send_replace(Some(claim));
            let write = move |config: &PathBuf| notes::write(config, POD_CLAIM, &text).map_err(io::Error::other);
            if let Err(error) = member::unblocked(config.clone(), write).await {
                tracing::warn!(%error, "after a restart, this pilot will need the Kubernetes API before it votes");
            }
        }
        if surroundings.changed().await.is_err() {
            return;
        }
    }
}

fn recall(config: &Path, pod: &Uid) -> Option<Uid> {
    let text = notes::read(config, POD_CLAIM).ok()??;
    let (noted_pod, claim) = text.split_once(' ')?;
    if noted_pod == pod.as_str() { Some(Uid::new(claim)) } else { None }
}

/// Fails if the volume has voted on another PVC, or may have.
fn check(files: &Files, claim: Option<&Uid>) -> Result<(), ClaimError> {
    let Some(noted) = files.note(CLAIM)? else { return Ok(()) };
    match claim {
        Some(claim) if claim.as_str() == noted => Ok(()),
        Some(_) => Err(ClaimError::Copied { note: files.root.join(RESTORED) }),
        None => Err(ClaimError::Unknown),
    }
}

/// Writes an approval's word in the user's place. The approval stays recorded, so it applies only while the volume is a copy.
fn note_approval(files: &Files, claim: Option<&Uid>, word: &str) -> io::Result<()> {
    if matches!(check(files, claim), Err(ClaimError::Copied { .. })) {
        files.write_note(RESTORED, word)?;
    }
    Ok(())
}

/// Reads the word that the user has written, if there is one, and makes this PVC the volume's own. Safe to repeat.
fn accept_restored(files: &Files, claim: Option<&Uid>) -> io::Result<()> {
    let Some(word) = files.note(RESTORED)?.filter(|word| !word.is_empty()) else { return Ok(()) };
    let (Some(member), Some(claim)) = (files.member()?, claim) else { return Ok(()) };
    let lineage = member.lineage.map(|lineage| lineage.restored(&word));
    let mut memory = files.pilot_memory()?;
    memory.promised = Term(memory.promised.0.saturating_add(SKIPPED_TERMS));
    memory.proposer = None;
    memory.won = false;
    files.write_pilot_memory(&memory)?;
    files.write_member(&Member { lineage, ..member })?;
    files.write_note(CLAIM, claim.as_str())?;
    tracing::warn!(?word, "this volume is accepted as a restored snapshot");
    files.remove_note(RESTORED)
}

/// Must succeed before the volume votes.
pub(super) fn bind(files: &Files, claim: Option<&Uid>) -> Result<(), ClaimError> {
    check(files, claim)?;
    let claim = claim.ok_or(ClaimError::Unknown)?;
    Ok(files.write_note(CLAIM, claim.as_str())?)
}

/// Ends the identity of a copy, given a lineage that commits without it. Returns whether it did.
fn disown_copy(files: &Files, claim: Option<&Uid>, working: Lineage) -> io::Result<bool> {
    let belongs = files.member()?.is_some_and(|member| member.lineage.is_none_or(|own| own.is_related(working)));
    if !belongs || !matches!(check(files, claim), Err(ClaimError::Copied { .. })) {
        return Ok(false);
    }
    files.disown()?;
    Ok(true)
}

/// Listens to the other pods while this member does not vote.
#[derive(Debug, Default)]
pub(super) struct Bystander {
    /// The last heartbeat that a primary has reported.
    heartbeat: Option<(VoterId, Term, Lsn)>,
}

impl Bystander {
    pub(super) async fn hear(&mut self, driver: &Postgresql, envelope: &Envelope) {
        let Some(working) = self.working_lineage(envelope) else { return };
        let claim = driver.live.known_claim();
        match driver.on_volume(move |files| disown_copy(files, claim.as_ref(), working)).await {
            Ok(true) => tracing::warn!("this volume is a copy from another PVC: it will be replaced by a new member"),
            Ok(false) => {}
            Err(error) => tracing::debug!(%error, "cannot tell whether this volume is a copy"),
        }
    }

    /// The sender's lineage, if it is a primary that has committed since its last envelope.
    fn working_lineage(&mut self, envelope: &Envelope) -> Option<Lineage> {
        let term = envelope.status.term;
        let acknowledged = envelope.status.primary.as_ref()?.acknowledged?;
        let (earlier_primary, earlier_term, earlier) = self.heartbeat.replace((envelope.from, term, acknowledged))?;
        let has_committed = earlier_primary == envelope.from && earlier_term == term && earlier < acknowledged;
        if has_committed { envelope.lineage } else { None }
    }
}

impl Postgresql {
    /// Refuses to start a member on a copy of its volume.
    pub(crate) async fn require_own_volume(&self) -> Result<(), ClaimError> {
        let is_bound = self.on_volume(|files| Ok(files.member()?.is_some() && files.note(CLAIM)?.is_some())).await?;
        if !is_bound {
            return Ok(());
        }
        let mut known = self.live.claim.subscribe();
        let learned = async { known.wait_for(Option::is_some).await.is_ok() };
        if tokio::time::timeout(KNOWN_WITHIN, learned).await != Ok(true) {
            return Err(ClaimError::Unknown);
        }
        let claim = self.live.known_claim();
        let approved_word = self.live.shared().approved_word.clone();
        self.on_volume(move |files| {
            if let Some(word) = &approved_word {
                note_approval(files, claim.as_ref(), word)?;
            }
            accept_restored(files, claim.as_ref())?;
            Ok(check(files, claim.as_ref()))
        })
        .await?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    const LINEAGE: Lineage = Lineage(7);

    fn bound(pod: &Pod) -> Files {
        let files = Files::new(&pod.volume, "data");
        files.begin_founder(VoterId(1), LINEAGE, Term(1)).unwrap();
        assert!(matches!(bind(&files, None), Err(ClaimError::Unknown)));
        bind(&files, Some(&Uid::new("first"))).unwrap();
        files
    }

    #[test]
    fn volume_votes_only_on_its_first_pvc() {
        let pod = Pod::new();
        let files = bound(&pod);
        assert!(matches!(bind(&files, Some(&Uid::new("second"))), Err(ClaimError::Copied { .. })));
        assert!(matches!(bind(&files, None), Err(ClaimError::Unknown)));
        bind(&files, Some(&Uid::new("first"))).unwrap();
    }

    #[test]
    fn only_a_proven_copy_of_a_working_lineage_loses_its_identity() {
        let pod = Pod::new();
        let files = bound(&pod);
        let second = Uid::new("second");
        assert!(!disown_copy(&files, None, LINEAGE).unwrap());
        assert!(!disown_copy(&files, Some(&Uid::new("first")), LINEAGE).unwrap());
        assert!(!disown_copy(&files, Some(&second), Lineage(8 << 32)).unwrap());
        assert!(files.member().unwrap().is_some());
        assert!(disown_copy(&files, Some(&second), LINEAGE).unwrap());
        assert_eq!(files.member().unwrap(), None);
    }

    #[test]
    fn accepted_copy_gets_a_new_lineage_that_replaces_the_other_copies() {
        let (accepted, other) = (Pod::new(), Pod::new());
        let files = bound(&accepted);
        let second = Uid::new("second");
        accept_restored(&files, Some(&second)).unwrap();
        assert!(matches!(check(&files, Some(&second)), Err(ClaimError::Copied { .. })));

        files.write_note(RESTORED, "monday").unwrap();
        accept_restored(&files, Some(&second)).unwrap();
        bind(&files, Some(&second)).unwrap();
        let lineage = files.member().unwrap().unwrap().lineage.unwrap();
        assert_eq!(lineage, LINEAGE.restored("monday"));
        assert_eq!(files.note(RESTORED).unwrap(), None);
        assert_eq!(files.pilot_memory().unwrap().promised, Term(101));
        assert!(disown_copy(&bound(&other), Some(&second), lineage).unwrap());
    }

    #[test]
    fn approval_applies_only_to_the_first_start() {
        let pod = Pod::new();
        let files = bound(&pod);
        let second = Uid::new("second");
        for _ in 0..2 {
            note_approval(&files, Some(&second), "id").unwrap();
            accept_restored(&files, Some(&second)).unwrap();
            check(&files, Some(&second)).unwrap();
            assert_eq!(files.pilot_memory().unwrap().promised, Term(101));
        }
    }

    #[test]
    fn copy_of_a_joiner_loses_its_identity() {
        let pod = Pod::new();
        let files = Files::new(&pod.volume, "data");
        files.begin_joiner().unwrap();
        bind(&files, Some(&Uid::new("first"))).unwrap();
        assert!(disown_copy(&files, Some(&Uid::new("second")), LINEAGE).unwrap());
    }

    #[test]
    fn primary_works_only_while_its_heartbeats_advance() {
        let mut bystander = Bystander::default();
        let mut hear = |acknowledged: u64| {
            let status = serde_json::json!({ "term": 3, "primary": { "acknowledged": acknowledged } });
            let envelope = serde_json::json!({ "from": 2, "lineage": LINEAGE, "status": status });
            bystander.working_lineage(&serde_json::from_value(envelope).unwrap())
        };
        assert_eq!([hear(100), hear(100), hear(200)], [None, None, Some(LINEAGE)]);
    }

    #[test]
    fn only_the_same_pod_remembers_its_pvc() {
        let config = tempfile::tempdir().unwrap();
        notes::write(config.path(), POD_CLAIM, "pod-a claim-a").unwrap();
        assert_eq!(recall(config.path(), &Uid::new("pod-a")), Some(Uid::new("claim-a")));
        assert_eq!(recall(config.path(), &Uid::new("pod-b")), None);
    }
}
