//! The background tasks that renew a generated certificate, apply declared users and the administrator's password, and run an import.

mod declared;
mod import;
mod origin;
mod removed;
mod reverted;

use super::executor::Executor;
use super::protection::ProtectionGuard;
use super::settings::AgentSettings;
use super::vitals::Recorder;
use crate::access::admin_password::AdminPassword;
use crate::access::applied::{self, DECLARATIONS_APPLIED};
use crate::access::authority::Parsed;
use crate::access::certificate::{self, MOUNTED_ISSUER};
use crate::access::secrets::{IfMissing, Secrets};
use crate::access::{users, within};
use crate::keyring::SharedKeyRing;
use bootstrap::access::follow::SourceServer;
use bootstrap::access::{ACCESS_FILE, ACCESS_VARIABLE, AccessSpec, Generated};
use bootstrap::database::{self, Profile};
use driver_core::Driver;
use driver_core::volume::if_found;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Patch, PatchParams};
use policies::reconcile::conditions::{
    CERTIFICATE_NOT_RENEWED, IMPORT_BLOCKED, IMPORTED, IMPORTING, PASSWORD_NOT_APPLIED, USERS_NOT_APPLIED,
    USERS_NOT_LOCKED,
};
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{env, fs, io};
use steps::pilot::state::StateDocument;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const READ_FILES_EVERY: Duration = Duration::from_secs(5);
/// Between two passes over the users, and after a failure.
const PASS_EVERY: Duration = Duration::from_secs(30);
/// A lost or damaged CA is reported long before a renewal needs it.
const CHECK_CA_EVERY: Duration = Duration::from_hours(1);
/// The longest pause between logins with a Secret that has never worked.
const LONGEST_PAUSE: Duration = Duration::from_hours(1);
/// A report must fit into a gossip message. The log has the whole text.
const LONGEST_MESSAGE: usize = 700;
const WITHHELD: &str = "they are withheld until an import or a restore brings their data. See `pilot follow status`, or remove `follow` \
    to start with an empty database";

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Member {
    serves: bool,
    is_primary: bool,
    /// It would be the primary, but for the fence of its site.
    is_fenced_primary: bool,
}

/// The result of one pass over the declared entries.
#[derive(Default)]
struct Pass {
    /// Describes the entries that have failed.
    failures: Vec<String>,
    /// Their digest, if the database has all that are not withheld for an import.
    applied: Option<String>,
}

/// The tasks end when this is dropped.
pub(super) struct AccessTasks {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    client: kube::Client,
    driver: Arc<dyn Driver>,
    namespace: String,
    set: String,
    pod: String,
    address: IpAddr,
    spec_file: Option<PathBuf>,
    member: watch::Sender<Member>,
    turn: watch::Sender<Option<declared::Turn>>,
    conditions: watch::Sender<BTreeMap<String, String>>,
    /// For each database of an import, whether it is open.
    imported: watch::Sender<BTreeMap<String, bool>>,
    copies_import: watch::Sender<bool>,
    /// Two passes at once would conflict.
    users_turn: tokio::sync::Mutex<()>,
    removed: removed::RemovedUsers,
    /// What this pilot has last written into its pod's [`DECLARATIONS_APPLIED`].
    noted: tokio::sync::Mutex<Option<String>>,
}

impl AccessTasks {
    pub(super) fn start<M>(
        settings: &AgentSettings,
        executor: &Executor<M>,
        client: kube::Client,
        keys: SharedKeyRing,
        recorder: Recorder,
        users_are_settled: watch::Sender<bool>,
    ) -> Self {
        let runtime = &executor.driver_runtime;
        let shared = Arc::new(Shared {
            client,
            driver: executor.driver.clone(),
            namespace: settings.namespace.clone(),
            set: settings.set.clone(),
            pod: settings.pod.to_string(),
            address: settings.address,
            spec_file: settings.policy.as_ref().map(|policy| policy.with_file_name(ACCESS_FILE)),
            member: watch::Sender::default(),
            turn: watch::Sender::default(),
            conditions: watch::Sender::default(),
            imported: watch::Sender::default(),
            copies_import: watch::Sender::default(),
            users_turn: tokio::sync::Mutex::default(),
            removed: removed::RemovedUsers::new(&settings.state_dir),
            noted: tokio::sync::Mutex::default(),
        });
        let mut tasks = JoinSet::new();
        let profile = database::named(executor.driver.name()).unwrap_or(database::DEFAULT);
        tasks.spawn_on(keep_certificate(shared.clone(), profile), runtime);
        tasks.spawn_on(import::keep_import(shared.clone(), executor.launcher.clone(), recorder), runtime);
        tasks.spawn_on(correct_copied_secrets(shared.clone()), runtime);
        let (edited, edits) = watch::channel(());
        tasks.spawn_on(declared::follow_file(shared.clone(), edited), runtime);
        if shared.driver.traits().has_primary {
            tasks.spawn_on(keep_users(shared.clone(), users_are_settled, edits), runtime);
        } else {
            tasks.spawn_on(declared::take_turns(shared.clone(), edits), runtime);
        }
        tasks.spawn_on(keep_password(shared.clone(), AdminPassword::new(&settings.state_dir), keys), runtime);
        Self { shared, tasks }
    }

    /// Notes the server's passwords and TLS each time it begins to serve.
    pub(super) fn keep_protection_note(&mut self, guard: ProtectionGuard, runtime: &Handle) {
        self.tasks.spawn_on(keep_protection_note(self.shared.member.subscribe(), guard), runtime);
    }

    /// Whether this pod copies or compares an import's data.
    pub(super) fn copies_import(&self) -> bool {
        *self.shared.copies_import.borrow()
    }

    /// Notes whether this pilot applies the declared entries, if the database has no primary.
    pub(super) fn follow_mesh(&self, state: &StateDocument) {
        let sizes = state.members.iter().filter_map(|member| member.report.as_ref()?.overview.desired);
        let turn = state.is_applier().then(|| declared::Turn { wanted_members: sizes.max().unwrap_or_default() });
        self.shared.turn.send_if_modified(|known| std::mem::replace(known, turn) != turn);
    }

    /// Takes the result of a probe, and adds the tasks' conditions to it.
    pub(super) fn follow(&self, phase: DatabasePhase, report: &mut Option<AdminReport>) {
        let standby = report.as_ref().and_then(|report| report.standby.as_ref());
        let serves = phase == DatabasePhase::Serving
            && standby.is_none_or(|standby| !standby.site.is_fenced() && !standby.fenced);
        let leads = phase == DatabasePhase::Serving
            && report.as_ref().is_some_and(|report| report.role == Some(MemberRole::Primary));
        let is_fenced_primary = leads && standby.is_some_and(|standby| standby.site.is_fenced());
        let member = Member { serves, is_primary: leads && serves, is_fenced_primary };
        self.shared.member.send_if_modified(|known| std::mem::replace(known, member) != member);
        let conditions = self.shared.conditions.borrow().clone();
        if !conditions.is_empty() {
            report.get_or_insert_default().conditions.extend(conditions);
        }
    }
}

impl Shared {
    /// `None` if the cluster generates and declares nothing. An unreadable spec raises this condition.
    fn secrets(&self, condition: &str) -> Option<Secrets> {
        match self.read_spec() {
            Ok(Some(secrets)) => return Some(secrets),
            Ok(None) => self.report(condition, None),
            Err(error) => self.report(condition, Some(format!("cannot use {ACCESS_FILE}: {error}"))),
        }
        None
    }

    fn spec_text(&self) -> io::Result<Option<String>> {
        let file = match &self.spec_file {
            Some(path) => if_found(fs::read_to_string(path))?,
            None => None,
        };
        Ok(file.or_else(|| env::var(ACCESS_VARIABLE).ok()))
    }

    fn read_spec(&self) -> anyhow::Result<Option<Secrets>> {
        let Some(text) = self.spec_text()? else { return Ok(None) };
        let spec: AccessSpec = serde_json::from_str(&text)?;
        Ok(Some(Secrets::new(&self.client, &self.namespace, spec, IfMissing::Fail)?))
    }

    fn note_import(&self, source: &SourceServer, is_open: bool) {
        self.imported.send_replace(source.target_names().map(|name| (name.to_owned(), is_open)).collect());
    }

    /// Leaves out the entries for the databases that an import has yet to open. Returns a problem, unless that is under way.
    ///
    /// A database that is missing counts too: its users would find an empty one, and the import would find its name taken.
    async fn withhold_imported(&self, spec: &mut AccessSpec) -> Option<String> {
        let mut closed = self.unconfirmed(&spec.follow.as_ref()?.server);
        closed.retain(|name| {
            spec.databases.iter().any(|database| database.name == *name)
                || spec.users.iter().any(|user| user.database == *name)
        });
        if closed.is_empty() {
            return None;
        }
        // A restore brings databases that the import's state knows nothing of.
        let why = match within(self.driver.imports()?.open_databases(self.address)).await {
            Ok(open) => {
                closed.retain(|name| !open.contains(name));
                let is_stuck = !closed.is_empty() && self.conditions.borrow().contains_key(IMPORT_BLOCKED);
                is_stuck.then(|| WITHHELD.to_owned())
            }
            Err(error) => Some(format!("cannot tell whether the import has opened it: {error}")),
        };
        spec.databases.retain(|database| !closed.contains(&database.name));
        spec.users.retain(|user| !closed.contains(&user.database));
        Some(format!("the users of {}: {}", Vec::from_iter(closed).join(", "), why?))
    }

    /// The databases of the wanted and the recorded import, without those that the latter has opened.
    fn unconfirmed(&self, wanted: &SourceServer) -> BTreeSet<String> {
        let imported = self.imported.borrow();
        let names = wanted.target_names().map(str::to_owned).chain(imported.keys().cloned());
        names.filter(|name| imported.get(name) != Some(&true)).collect()
    }

    /// Makes one pass over the declared databases and users.
    async fn apply_users(&self, awaits_members: bool) -> Option<Pass> {
        let _turn = self.users_turn.lock().await;
        let driver = self.driver.users()?;
        let mut secrets = self.secrets(USERS_NOT_APPLIED)?;
        let digest = applied::digest(&secrets.spec);
        let withheld = self.withhold_imported(&mut secrets.spec).await;
        let [directory, _] = secrets.profile.tls_directories();
        let ca = match secrets.spec.client_tls {
            Some(_) => fs::read_to_string(format!("{directory}/ca.crt")),
            None => Ok(String::new()),
        };
        let mut failures = match ca {
            Ok(ca) => users::apply_all(&secrets, driver, self.address, &ca, awaits_members).await,
            Err(error) => vec![format!("all users: cannot read {directory}/ca.crt: {error}")],
        };
        let applied = if failures.is_empty() && !awaits_members { digest } else { None };
        failures.extend(withheld);
        Some(Pass { failures, applied })
    }

    /// Tells `pilot wait` which entries the database has. A write that fails is repeated after the next pass.
    async fn note_applied(&self, digest: Option<String>) {
        let mut noted = self.noted.lock().await;
        if *noted != digest && self.annotate(DECLARATIONS_APPLIED, digest.as_deref()).await {
            *noted = digest;
        }
    }

    /// Returns the pause before the next pass.
    fn report_pass(&self, failures: &[String], failures_in_a_row: &mut u32) -> Duration {
        *failures_in_a_row = if failures.is_empty() { 0 } else { *failures_in_a_row + 1 };
        // One pass may meet a hand-over, or a Secret that the Job has not created yet.
        let problem = (*failures_in_a_row > 1).then(|| format!("cannot apply {}", failures.join("; ")));
        self.report(USERS_NOT_APPLIED, problem);
        if *failures_in_a_row == 1 { READ_FILES_EVERY } else { PASS_EVERY }
    }

    fn report(&self, condition: &str, problem: Option<String>) {
        self.conditions.send_modify(|conditions| {
            let before = conditions.remove(condition);
            let Some(problem) = problem else { return };
            let message: String = problem.chars().take(LONGEST_MESSAGE).collect();
            if before.as_ref() != Some(&message) && ![IMPORTING, IMPORTED].contains(&condition) {
                tracing::warn!("{problem}");
            }
            conditions.insert(condition.to_owned(), message);
        });
    }

    /// Any change of a pod also makes its kubelet refresh the mounted Secrets at once.
    async fn annotate(&self, name: &str, value: Option<&str>) -> bool {
        let pods = kube::Api::<Pod>::namespaced(self.client.clone(), &self.namespace);
        let patch = Patch::Merge(json!({ "metadata": { "annotations": { name: value } } }));
        matches!(timeout(PASS_EVERY, pods.patch(&self.pod, &PatchParams::default(), &patch)).await, Ok(Ok(_)))
    }
}

fn mounted_certificates(profile: &Profile) -> Vec<Parsed> {
    let files = profile.tls_directories().map(|directory| fs::read_to_string(format!("{directory}/tls.crt")));
    files.into_iter().filter_map(|text| Parsed::of(&text.ok()?)).collect()
}

/// It depends neither on the database nor on a majority, because an expired certificate may be what keeps both down.
async fn keep_certificate(shared: Arc<Shared>, profile: &'static Profile) {
    let mut checked: Option<Instant> = None;
    let mut has_failed = false;
    let mut annotated = None;
    let mut was_expired = false;
    loop {
        let certificates = mounted_certificates(profile);
        let expired = certificate::own_has_expired(&certificates, SystemTime::now());
        let is_expired = expired.is_some();
        if std::mem::replace(&mut was_expired, is_expired) || is_expired {
            shared.report(CERTIFICATE_NOT_RENEWED, expired);
        }
        let generated = certificates.into_iter().find(Parsed::is_generated);
        // The user's expired certificate must not hold up the renewal of a generated one beside it.
        if (generated.is_some() || !is_expired)
            && let Some(secrets) = shared.secrets(CERTIFICATE_NOT_RENEWED)
            && secrets.spec.generates(Generated::Certificate)
            && let Some(mounted) = generated
        {
            let now = SystemTime::now();
            let is_due = mounted.is_due(&secrets.spec.host_names(&shared.namespace), secrets.spec.lifetime(), now);
            let pause = if is_due || has_failed { PASS_EVERY } else { CHECK_CA_EVERY };
            if checked.is_none_or(|at| at.elapsed() >= pause) {
                let expires = humantime::format_rfc3339_seconds(mounted.expires);
                let error = certificate::renew(&secrets, now).await.err();
                has_failed = error.is_some();
                checked = Some(Instant::now());
                let problem =
                    error.map(|error| format!("the certificate expires at {expires}, and cannot be renewed: {error}"));
                shared.report(CERTIFICATE_NOT_RENEWED, problem);
            }
            let issuer = (!is_due).then_some(mounted.issuer);
            let value = issuer.as_deref().unwrap_or("renewing");
            if annotated.as_ref() != Some(&issuer) && shared.annotate(MOUNTED_ISSUER, Some(value)).await {
                annotated = Some(issuer);
            }
        }
        sleep(READ_FILES_EVERY).await;
    }
}

/// A restored namespace has no primary until it is approved, and its applications must not reach the original meanwhile.
async fn correct_copied_secrets(shared: Arc<Shared>) {
    while !shared.member.borrow().serves {
        let Ok(Some(secrets)) = shared.read_spec() else { return };
        let mut is_done = true;
        for user in &secrets.spec.users {
            if let Err(error) = users::UserSecret::correct_hosts(&secrets, user).await {
                tracing::debug!(%error, user = user.name, "cannot check the hosts in a user's Secret");
                is_done = false;
            }
        }
        if is_done {
            return;
        }
        sleep(READ_FILES_EVERY).await;
    }
}

/// `are_settled` tells whether the users have been applied, as far as they can be, since this member became the primary.
async fn keep_users(shared: Arc<Shared>, are_settled: watch::Sender<bool>, mut edits: watch::Receiver<()>) {
    let mut member = shared.member.subscribe();
    let mut failures_in_a_row = 0;
    while member.wait_for(|member| member.is_primary).await.is_ok() {
        edits.mark_unchanged();
        let pass = shared.apply_users(false).await;
        let pause = match &pass {
            Some(pass) => shared.report_pass(&pass.failures, &mut failures_in_a_row),
            None => PASS_EVERY,
        };
        removed::lock(&shared).await;
        // The first failure is tried again at once.
        are_settled.send_replace(failures_in_a_row != 1);
        shared.note_applied(pass.and_then(|pass| pass.applied)).await;
        let is_demoted = async { member.wait_for(|member| !member.is_primary).await.is_ok() };
        // An edit only brings the next pass forward.
        let has_lost_role = tokio::select! {
            _ = is_demoted => true,
            Ok(()) = edits.changed() => false,
            () = sleep(pause) => false,
        };
        if has_lost_role {
            are_settled.send_replace(false);
            failures_in_a_row = 0;
            shared.report(USERS_NOT_APPLIED, None);
            shared.report(USERS_NOT_LOCKED, None);
            shared.note_applied(None).await;
        }
    }
}

async fn keep_protection_note(mut member: watch::Receiver<Member>, guard: ProtectionGuard) {
    while member.wait_for(|member| member.serves).await.is_ok() {
        if let Err(error) = guard.note_serving().await {
            tracing::warn!("{error}");
            sleep(PASS_EVERY).await;
        } else if member.wait_for(|member| !member.serves).await.is_err() {
            return;
        }
    }
}

async fn keep_password(shared: Arc<Shared>, mut password: AdminPassword, keys: SharedKeyRing) {
    let Some(driver) = shared.driver.passwords() else { return };
    let mut member = shared.member.subscribe();
    let mut pause = READ_FILES_EVERY;
    let mut has_failed = false;
    while member.wait_for(|member| member.serves).await.is_ok() {
        let ring = keys.borrow().clone();
        let result = within(password.follow(driver, shared.address, &ring)).await;
        pause = match result {
            Ok(true) => READ_FILES_EVERY,
            Ok(false) => (pause * 2).min(LONGEST_PAUSE),
            Err(_) => PASS_EVERY,
        };
        // Another pilot may have made the change between two logins.
        let is_repeated = std::mem::replace(&mut has_failed, result.is_err());
        let error = if is_repeated { result.err() } else { None };
        shared.report(
            PASSWORD_NOT_APPLIED,
            error.map(|error| format!("cannot apply the administrator's Secret: {error}")),
        );
        sleep(pause).await;
    }
}
