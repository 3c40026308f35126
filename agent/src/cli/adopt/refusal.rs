//! Why a workload is not adopted, or an adoption is not undone. Nothing has changed when one is reported.

use super::object::Key;
use super::running::Busy;
use policies::policy::fault::Fault;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{}", Vec::from_iter(.0.iter().map(Fault::to_string)).join("\n  "))]
    Injection(Vec<Fault>),
    #[error("there is no Deployment or StatefulSet `{0}`: check the name and --namespace")]
    NotFound(String),
    #[error("{0} has pilots already: to change them, use `pilot inject`")]
    HasPilots(Key),
    #[error("{0} has moved to the Helm chart, so the adoption's manifests no longer apply: change its values instead")]
    OnChart(Key),
    #[error("{0} belongs to {1}, which would restore or delete it: leave it running, and {2}")]
    Owned(Key, String, &'static str),
    #[error(
        "{0} has {1} replicas on one PVC, but only one server may run on a volume: find the pod that has your data, \
         leave it running, and {2}"
    )]
    SharedVolume(Key, u64, &'static str),
    #[error(
        "{0} is not running with all its pods ready and up to date: fix that first, so that its data is known to open"
    )]
    NotReady(Key),
    #[error(
        "the image `{0}` names no version, so a restart may pull one that upgrades or refuses the data: ask the \
         running server for its version, and set exactly that as the tag"
    )]
    FloatingTag(String),
    #[error("{0} cannot be adopted: {1}. Leave it running, and {2}")]
    Unconvertible(Key, &'static str, &'static str),
    #[error(
        "a ready pod of {0} does not show that the next may stop: use `pilot inject --adopt`, and restart the pods \
         as docs/tasks/adopt.md describes"
    )]
    ManualRestart(&'static str),
    #[error("{0} is missing, not bound or being deleted: restore it first")]
    Unbound(Key),
    #[error(
        "{0} also mounts PVC {1}, which the server must have to itself: remove that mount, or delete the object if \
         it has finished"
    )]
    OtherUser(Key, String),
    #[error(
        "{0} exists, and the cluster needs that name: check that nothing uses it, save what it holds, and delete it"
    )]
    InTheWay(Key),
    #[error("Secret {0} is missing or lacks the entry `{1}`, so the pod would not start: create it first")]
    MissingSecret(String, String),
    #[error(
        "members would refuse each other with Secret {0}: {1}. A certificate that is itself a CA, as from `openssl req \
         -x509`, must sign another one for the servers"
    )]
    Certificate(String, String),
    #[error("members would refuse each other, because the certificate in Secret {0} {1}")]
    MemberCertificate(String, String),
    #[error(
        "the StatefulSet would use PVC {0} under the same name, so the old Deployment, if applied again, would run a \
         second server on the data: rename the volume `{1}` in the pod template, and keep its claimName"
    )]
    SameClaim(String, String),
    #[error(
        "{0} is back without pilots, probably from the old manifests, so nothing was changed: suspend the tool that \
         applies them, save any data that clients have written there, and delete that object"
    )]
    Reapplied(Key),
    #[error(
        "the cluster has other members than it was adopted with, or an open operation: run `kubectl scale \
         statefulset {0} --replicas={1}` in its namespace, and wait until `pilot status` shows no operation. To go \
         below three members, first set `scale.bounds.min` to 1 in the policy"
    )]
    Resized(String, u64),
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error(
        "the image was `{0}` and is now `{1}`, so the saved manifest may not open the data: remove the pilots with \
         `pilot inject --remove`, as docs/tasks/adopt.md describes"
    )]
    Upgraded(String, String),
}
