//! Brings pilots into a StatefulSet that somebody has already, and takes them out again.
//!
//! What is replaced is kept in an annotation of the set, so that taking them out gives back what was there. Injecting is
//! taking out what an earlier injection put in, then putting in what this version puts in: twice is the same as once. What
//! somebody has changed in it since stays, which is why the annotation also keeps what was put in.

mod admission;
pub(crate) mod adoption;
mod backup;
mod bitnami;
mod cautions;
mod changes;
pub(crate) mod companions;
pub(crate) mod database;
pub mod edit;
mod environment;
pub(crate) mod facts;
pub(crate) mod member_service;
pub(crate) mod mounted;
pub(crate) mod pools;
mod protection;
mod requests;
mod ring;
pub(crate) mod safeguards;
pub(crate) mod secure;
pub(crate) mod shell;
pub(crate) mod size;
mod standby;
pub(crate) mod start;
mod traits;
pub(crate) mod translation;
pub(crate) mod values;
pub(crate) mod voters;
pub(crate) mod warnings;

pub use companions::Companions;
pub use safeguards::{Admit, Safeguards};
pub use traits::AdoptionNeeds;
pub(crate) use traits::Injection;

use crate::access::{ACCESS_VARIABLE, AccessSpec};
use crate::backup::{Backup, RestoreFrom, SourceArchive, WriteOptions};
use crate::manifest::print::PrintError;
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::pod::{self, PilotParts, Sidecar};
use crate::profile::Profile;
use crate::profile::rules::matches;
use crate::ring::Ring;
use companions::identity;
use edit::{Change, Editor, Step, alike, find, keys, merged, record, recorded, undo};
use environment::Names;
use facts::{Facts, Judge, in_container, in_pod};
use policies::policy::fault::{Fault, FaultKind, Position};
use serde::Serialize;
use values::Values;

/// The annotation of the set that keeps what was replaced.
pub const INJECTED: &str = "pilotmesh.io/injected";

/// The shortest grace period that leaves time to stream data away, in seconds; more is left as it is.
pub const GRACE: u64 = 300;

/// What of the injection is for the user to say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    /// The pilot's image.
    pub image: String,
    /// When it is pulled.
    pub pull_policy: Option<String>,
    /// Which StatefulSet, where the file has several.
    pub set: Option<String>,
    /// The database's container, where it is not plain which one it is.
    pub container: Option<String>,
    /// The claim template of the data, likewise.
    pub claim_template: Option<String>,
    /// The image is laid out like the official one, whatever its name.
    pub known_layout: bool,
    /// The set runs already, and its pilots may take its data over.
    pub adopt: bool,
    /// How the sidecar runs.
    pub sidecar: Sidecar,
    /// The ConfigMap with the policy; default: the set's name and `-policy`.
    pub policy: Option<String>,
    /// The ConfigMap with the driver's settings; none drives a stock image.
    pub settings: Option<String>,
    /// The Secret with the mesh keys; default: the set's name and `-mesh-keys`.
    pub keys: Option<String>,
    /// The Secret with the role by which the database is looked at.
    pub credentials: Option<String>,
    /// The Secret with the database's certificates.
    pub tls: Option<String>,
    /// The database. Without one, the image's name decides.
    pub profile: Option<&'static Profile>,
    /// The Secret with the superuser that the pilots create.
    pub superuser: Option<String>,
    /// Where backups are stored.
    pub backup: Option<Backup>,
    /// How the objects of `backup` are written.
    pub backup_options: WriteOptions,
    /// The backup that a new cluster restores. It needs `backup`.
    pub restore_from: Option<RestoreFrom>,
    /// The archive that a standby follows.
    pub follow: Option<SourceArchive>,
    /// Whether to generate the Secrets that are not named. With `safeguards`, those decide.
    pub secure: bool,
    /// The choices about the safe defaults. Without them, the injection adds only the pilots.
    pub safeguards: Option<Safeguards>,
    /// Whether `pilot adopt` applies the result, and restarts the pods.
    pub is_applied: bool,
    /// Which objects to add to a file beside the StatefulSet.
    pub companions: Companions,
    /// Whether to leave the user and group IDs to the platform.
    pub platform_ids: bool,
    /// The other datacenters of the ring. Without it, what an earlier injection stored stays as it is.
    pub ring: Option<Ring>,
    /// The other StatefulSets of the cluster that is adopted.
    pub pools: Vec<String>,
    /// Those, and the ones that an earlier injection adopted. The injection fills this in.
    pub group: Option<pools::Group>,
}

/// A set with pilots.
#[derive(Debug, Clone, PartialEq)]
pub struct Injected {
    /// The set.
    pub object: Map,
    /// What the user must act on.
    pub notes: Vec<String>,
}

/// A set without pilots.
#[derive(Debug, Clone, PartialEq)]
pub struct Removed {
    /// The set.
    pub object: Map,
    /// What could not be put back, because its place is gone.
    pub notes: Vec<String>,
}

/// A set that is adopted is rolled by its own controller, one pod at a time. So long a pod must have been ready, in seconds:
/// then the others have seen that its database is up again, and a quorum stays when the next one goes.
const SEEN_AGAIN: i128 = 20;

/// Chooses the database of a StatefulSet that has no pilots.
pub(crate) type Select = fn(&Value, &Options) -> (&'static Profile, &'static dyn Injection);

/// Injects pilots into a StatefulSet. Also returns the [`Companions`].
pub(crate) fn inject(
    select: Select,
    object: &Map,
    others: &[&Map],
    place: &dyn Fn(&[Step]) -> Position,
    options: &Options,
    values: Option<&Values>,
) -> Result<(Injected, Vec<Map>), Vec<Fault>> {
    let (had_pilots, adopted) = (annotation(object).is_some(), was_adopted(object));
    let earlier = earlier(object);
    let earlier_driver = translation::stored(object);
    // Who was adopted keeps its own configuration for good: without it the database would not start on its data.
    let options = &Options { adopt: options.adopt || adopted, ..options.clone() };
    let dropped = backup::dropped(object, options);
    let before = Value::Map(object.clone());
    let Removed { object: mut plain, mut notes } = remove(object, place)?;
    notes.extend(dropped);
    if let Some(values) = values {
        values.resize(&mut plain);
    }
    let may_run = options.adopt || had_pilots;
    let mut root = Value::Map(plain);
    let mut decided = safeguards::Input { given: object, plain: &root, others, options }.decide();
    if may_run && decided.follows_members && size::wanted(object).is_none() {
        notes.insert(0, size::warning(&root));
    }
    let options = &Options { secure: decided.secure, ..options.clone() };
    let (profile, injection) = select(&root, options);
    let options = &secure::with_defaults(injection, &root, options);
    let repair = member_service::repair((profile, injection), &mut root, others, options);
    notes.extend(repair.as_ref().filter(|_| may_run).map(|repair| repair.note.clone()));
    let repaired = repair.map(|repair| repair.service);
    let is_repaired = |other: &Map| repaired.as_ref().is_some_and(|service| identity(service) == identity(other));
    let others: Vec<&Map> = others.iter().copied().filter(|other| !is_repaired(other)).chain(&repaired).collect();
    let brought: Vec<String> = earlier.iter().map(|earlier| earlier.name.clone()).collect();
    let mut judge = Judge {
        profile,
        injection,
        options,
        values,
        notes: Vec::new(),
        set: &root,
        others: &others,
        place,
        faults: std::mem::take(&mut decided.faults),
        had_pilots,
        earlier: &brought,
        earlier_driver: earlier_driver.as_ref(),
    };
    if options.adopt && had_pilots && !adopted {
        judge.founded();
    }
    values::check_not_forgotten(&mut judge, &before);
    let mut facts = judge.judge(options);
    let mut ring_settings = None;
    let mut settings = None;
    if let (Some(values), Some(facts)) = (values, &mut facts) {
        values.check(&mut judge, facts);
        values.add_certificates(facts);
        settings = values.settings(&mut judge, facts);
    }
    if let Some(facts) = &facts {
        notes.extend(warnings::of_running_cluster(&judge, facts));
        judge.backup(facts, options);
        ring_settings = judge.ring_settings(facts, options);
        notes.extend(injection.review_configuration(&mut judge, &facts.container, options));
        notes.extend(bitnami::unread_files(&judge, &facts.container));
    }
    let usable = if judge.faults.is_empty() { facts } else { None };
    let Some(facts) = usable else {
        return Err(database::without_restarts(judge.faults));
    };
    let Value::Map(object) = root.clone() else { return Err(Vec::new()) };
    let mut work = Work {
        profile,
        injection,
        editor: Editor::new(object),
        notes: Vec::new(),
        container: facts.container.clone(),
        earlier,
        access: secure::access(&judge, &facts, options),
    };
    let parts = work.bring(&facts, options, values);
    if let Some(settings) = &settings {
        settings.annotate(&mut work.editor);
    }
    decided.apply(&mut work.editor, options);
    notes.append(&mut judge.notes);
    notes.extend(work.notes);
    notes.extend(values.iter().flat_map(|values| values.warnings.clone()));
    let (mut object, log) = work.editor.finish();
    if let Some(annotations) = object
        .get_mut("metadata")
        .and_then(Value::map_mut)
        .and_then(|m| m.get_mut("annotations"))
        .and_then(Value::map_mut)
    {
        annotations.set(INJECTED, json(&record(&log)).map_err(|error| vec![unwritable(&error)])?);
    }
    notes.extend(warnings::of(&judge, &facts));
    if had_pilots {
        notes.extend(warnings::changed_user(&judge, &facts, &before));
    } else if options.adopt {
        notes.extend(changes::of_adoption(&judge, &facts, &log));
    }
    if judge.is_additional_pool() {
        return Ok((Injected { object, notes }, pools::binding(&judge, &facts)));
    }
    let access = values.map_or(work.access, |values| values.access(&judge, &facts, &parts, &object));
    let mut companions = companions::objects(&judge, &facts, &object, access.as_ref());
    companions.extend(repaired.clone());
    companions.extend(protection::objects(&judge, &facts, &object, options, &decided, &mut notes));
    if options.companions == Companions::All {
        companions.extend(size::first_size_job(profile, &object, companions::omitted(&judge)));
    }
    if let (Some(values), Some(settings)) = (values, &settings) {
        values.customize(&mut companions);
        let added = values.objects(&mut judge, &facts, (&parts, settings), &object, access.as_ref());
        companions.extend(added.map_err(|error| vec![unwritable(&error)])?);
        if let Some(ring) = &values.cluster.spec.ring {
            companions.extend(ring::network_policy(&judge, ring, &object, decided.clients, &mut notes));
        }
        if !judge.faults.is_empty() {
            return Err(judge.faults);
        }
    } else if facts.translation.is_none() {
        companions.extend(companions::driver_settings(&judge, &parts, &object, &mut notes));
    }
    if let (Some(flags), Some(settings)) = (&options.ring, &ring_settings) {
        ring::store(&judge, settings, options, &mut companions, &mut notes)
            .map_err(|error| vec![unwritable(&error)])?;
        companions.extend(ring::network_policy(&judge, flags, &object, decided.clients, &mut notes));
    }
    Ok((Injected { object, notes }, companions))
}

/// Takes pilots out of a set again; a set without any is given back as it is.
///
/// # Errors
/// When the annotation that keeps what was replaced cannot be understood.
pub fn remove(object: &Map, place: &dyn Fn(&[Step]) -> Position) -> Result<Removed, Vec<Fault>> {
    let Some(kept) = annotation(object) else {
        return Ok(Removed { object: object.clone(), notes: Vec::new() });
    };
    let Some(log) = log_in(kept) else {
        let at = keys(&["metadata", "annotations", INJECTED]);
        return Err(vec![Fault {
            at: place(&at),
            path: edit::written(&at),
            kind: FaultKind::WrongType,
            found: "not readable".into(),
            rule: "be as `pilot inject` wrote it".into(),
            remedy: "restore it from version control; it records what the injection replaced".into(),
        }]);
    };
    let members = size::wanted(object);
    let mut object = object.clone();
    if let Some(annotations) = object
        .get_mut("metadata")
        .and_then(Value::map_mut)
        .and_then(|m| m.get_mut("annotations"))
        .and_then(Value::map_mut)
    {
        annotations.remove(INJECTED);
    }
    let (mut object, lost) = undo(object, &log);
    if let Some(members) = members {
        size::take_back(&mut object, members);
    }
    let notes = lost
        .into_iter()
        .map(|path| format!("{path} no longer exists, so its original value was not restored"))
        .collect();
    Ok(Removed { object, notes })
}

/// Whether pilots were brought in to take over what runs there.
pub(crate) fn was_adopted(object: &Map) -> bool {
    let Some(spec) = object.get("spec") else { return false };
    ["initContainers", "containers"]
        .iter()
        .flat_map(|kind| spec.list_at(&["template", "spec", kind]))
        .filter(|container| container.name() == Some(pod::PILOT))
        .any(|container| container.list_at(&["args"]).iter().any(|word| word.text() == Some(pod::ADOPT)))
}

/// A container or volume of an earlier injection.
struct Earlier {
    name: String,
    /// As it was put in. An annotation from an early build lacks it.
    wrote: Option<Value>,
    /// As it is by now.
    now: Value,
}

fn earlier(object: &Map) -> Vec<Earlier> {
    let root = Value::Map(object.clone());
    let item = |change: Change| {
        let Some(Step::Item { is, .. }) = change.at.last() else { return None };
        Some(Earlier { name: is.clone(), now: find(&root, &change.at)?.clone(), wrote: change.wrote })
    };
    log_of(object).into_iter().flatten().filter_map(item).collect()
}

/// What was changed in a set with pilots.
pub(crate) fn log_of(object: &Map) -> Option<Vec<Change>> {
    log_in(annotation(object)?)
}

fn log_in(kept: &str) -> Option<Vec<Change>> {
    // JSON is YAML as well.
    policies::policy::file::read_object(kept).ok().and_then(|node| recorded(&Value::from(&node)))
}

pub(crate) fn annotation(object: &Map) -> Option<&str> {
    object.get("metadata")?.text_at(&["annotations", INJECTED])
}

fn json(value: &impl Serialize) -> Result<String, PrintError> {
    // With a line's end: so that it is printed as it is, not as one text in quotes with every quote of it escaped.
    serde_json::to_string(value).map(|text| format!("{text}\n")).map_err(|error| PrintError::new(&error))
}

pub(crate) fn unwritable(error: &PrintError) -> Fault {
    Fault {
        at: Position::START,
        path: String::new(),
        kind: FaultKind::Syntax,
        found: format!("not serializable ({error})"),
        rule: "be a Kubernetes object".into(),
        remedy: "report this as a pilotmesh bug, and attach the file".into(),
    }
}

/// An injection in progress.
pub(crate) struct Work {
    pub(crate) profile: &'static Profile,
    injection: &'static dyn Injection,
    pub(crate) editor: Editor,
    pub(crate) notes: Vec<String>,
    /// The database container.
    pub(crate) container: String,
    earlier: Vec<Earlier>,
    access: Option<AccessSpec>,
}

impl Work {
    fn bring(&mut self, facts: &Facts, options: &Options, values: Option<&Values>) -> PilotParts {
        let (profile, mut parts) = (self.profile, self.parts(facts, options));
        self.injection.configure(&mut parts);
        if let Some(translation) = &facts.translation {
            translation.configure(&mut parts);
        }
        if let Some(values) = values {
            values.configure(facts, &mut parts);
        } else if let Some(translation) = &facts.translation {
            self.annotate_with_driver_settings(translation, &parts);
        }
        // In an adopted cluster, the image's entry point still reads these variables.
        let database = find(self.editor.root(), &in_container(&facts.container, &[])).filter(|_| !options.adopt);
        let names = Names::of(database.unwrap_or(&Value::Nothing), profile.name_variables);
        names.add_arguments(&mut parts);
        self.editor.make(&keys(&["metadata", "annotations"]), &Value::Map(Map::default()));
        for entry in PilotParts::set_rules().entries() {
            // Kubernetes changes the one in no set that is there, and by the other its pods get their pilots.
            if !options.adopt || !["podManagementPolicy", "updateStrategy"].contains(&entry.key.as_str()) {
                self.editor.set(&keys(&["spec", &entry.key]), entry.value.clone());
            }
        }
        if options.adopt && !options.is_applied {
            self.roll();
        }
        self.pod(facts, &parts);
        self.database(facts, &parts);
        let list = match options.sidecar {
            Sidecar::Native => "initContainers",
            Sidecar::Plain => "containers",
        };
        self.bring_container("initContainers", parts.install());
        let mut agent = parts.agent(profile);
        if facts.needs_discovery && facts.service.is_some() {
            agent.append("args", [format!("--seed={}:{}", names::discovery(&facts.set), pod::GOSSIP_PORT)]);
        }
        if let Some(group) = &options.group {
            self.join_pools(group, facts, &mut agent);
        }
        self.inherit(names, &mut agent);
        agent.append(
            "env",
            self.access.as_ref().map(|access| map! { "name": ACCESS_VARIABLE, "value": access.to_argument() }),
        );
        self.mount_parent(&facts.data, &mut agent);
        if let Some(translation) = &facts.translation {
            self.bring_key_file(translation, &mut agent);
        }
        if let Some(backup) = &options.backup {
            backup.add_to_pilot(&mut agent, profile, options.restore_from.as_ref());
            options.backup_options.add_to_pilot(&mut agent);
            self.bring_backup(backup, &options.backup_options);
        }
        if let Some(source) = options.restore_from.as_ref().and_then(|from| from.source.as_ref()) {
            self.bring_restore_source(source, &mut agent);
        }
        if let Some(archive) = &options.follow {
            self.bring_source_archive(archive, &mut agent);
        }
        if let Some(values) = values {
            values.bring(self, &mut agent);
        }
        self.bring_container(list, agent);
        for volume in parts.volumes(profile) {
            let is_config_map = values.is_some() && volume.get("name").and_then(Value::text) == Some(pod::SETTINGS);
            let translation = facts.translation.as_ref().filter(|_| !is_config_map);
            let translated = translation.and_then(|translation| translation.volume(&volume));
            self.bring_volume(translated.unwrap_or(volume));
        }
        parts
    }

    /// Lets the pilot resolve the names that are not plain values, unless that would rename a cluster that pilots already run.
    fn inherit(&mut self, names: Names, agent: &mut Map) {
        if !names.is_dynamic() {
            return;
        }
        let variables = self.profile.name_variables.concat().join(", ");
        let pilot = self.earlier.iter().find(|earlier| earlier.name == pod::PILOT);
        let before = pilot.map(|pilot| serde_json::json!(pilot.now).to_string());
        let now = serde_json::json!(agent).to_string();
        let had_them = |before: String| {
            [pod::INHERITED, "--cluster-name=", "--data-center=", "--rack="]
                .iter()
                .any(|word| before.contains(word) && !now.contains(word))
        };
        if before.is_none_or(had_them) {
            names.add_variables(agent);
        } else {
            self.notes.push(format!(
                "only plain values of {variables} have an effect, because the cluster must keep its names"
            ));
        }
    }

    /// Adds the mounts for a PVC that the user mounts below the driver's directory.
    fn mount_parent(&mut self, data: &database::Data, agent: &mut Map) {
        let Some(inner) = &data.inner_mount else { return };
        agent.append("volumeMounts", [inner.clone()]);
        let mounts = in_container(&self.container, &["volumeMounts"]);
        let parent = map! { "name": &data.claim, "mountPath": &data.path }.with("subPath", data.sub_path.as_ref());
        self.editor.append(&mounts, "mountPath", parent);
        if let Some(scratch) = &data.scratch {
            self.editor.append(&mounts, "mountPath", map! { "name": pod::SCRATCH, "mountPath": scratch });
            self.bring_volume(map! { "name": pod::SCRATCH, "emptyDir": map! {} });
        }
    }

    fn earlier(&mut self, item: &Map) -> Option<Earlier> {
        let name = item.get("name").and_then(Value::text)?;
        let place = self.earlier.iter().position(|earlier| earlier.name == name)?;
        Some(self.earlier.swap_remove(place))
    }

    /// One of the pilot's containers, with what somebody has changed in the earlier one.
    fn bring_container(&mut self, list: &str, fresh: Map) {
        let wrote = Value::Map(fresh.clone());
        let mut container = fresh.clone();
        match self.earlier(&fresh) {
            Some(Earlier { wrote: Some(before), now, .. }) => {
                if let Value::Map(kept) = merged(&before, &now, &wrote) {
                    container = kept;
                }
                // These are for the command to say.
                for key in ["image", "imagePullPolicy"] {
                    if let Some(said) = fresh.get(key) {
                        container.set(key, said.clone());
                    }
                }
            }
            Some(Earlier { wrote: None, name, now }) if !alike(&now, &wrote) => self.notes.push(format!(
                "container {name} is replaced, because an older `pilot inject` did not record what it wrote: \
                 compare its arguments and resources with the previous ones, and reapply your changes"
            )),
            Some(_) | None => {}
        }
        self.editor.append_as(&in_pod(&[list]), "name", container, Some(wrote));
    }

    /// One of the pilot's volumes; an earlier one that somebody has changed, unless the command now says another.
    fn bring_volume(&mut self, fresh: Map) {
        let wrote = Value::Map(fresh.clone());
        let volume = match self.earlier(&fresh) {
            Some(Earlier { wrote: Some(before), now, .. }) if !alike(&now, &before) && alike(&before, &wrote) => {
                now.map().cloned().unwrap_or(fresh)
            }
            Some(_) | None => fresh,
        };
        self.editor.append_as(&in_pod(&["volumes"]), "name", volume, Some(wrote));
    }

    fn parts(&self, facts: &Facts, options: &Options) -> PilotParts {
        PilotParts {
            set: facts.set.clone(),
            image: options.image.clone(),
            pull_policy: options.pull_policy.clone(),
            sidecar: options.sidecar,
            service: facts.service.clone().unwrap_or_else(|| names::discovery(&facts.set)),
            claim_template: facts.data.claim.clone(),
            data: facts.data.path.clone(),
            sub_path: facts.data.sub_path.clone(),
            grace: facts.grace.unwrap_or_default().max(self.profile.grace),
            policy: options.policy.clone().unwrap_or_else(|| names::policy(&facts.set)),
            settings: options.settings.clone(),
            keys: options.keys.clone().unwrap_or_else(|| names::keys(&facts.set)),
            credentials: options.credentials.clone(),
            superuser: options.superuser.clone(),
            client_tls: options.tls.clone(),
            // The settings name one folder for both.
            internode_tls: None,
            adopt: options.adopt,
            document: None,
            cluster_name: None,
            data_center: None,
            rack: None,
            run_as: facts.run_as.clone(),
            resources: pod::resources(),
        }
    }

    /// How the pods of a set that runs get their pilots.
    fn roll(&mut self) {
        let strategy = keys(&["spec", "updateStrategy", "type"]);
        let rolls = self.injection.adopts_by_rolling_update();
        if !rolls {
            // The API server adds `rollingUpdate`, which is invalid beside OnDelete. Only a null removes it in `kubectl apply`.
            let on_delete = map! { "type": "OnDelete", "rollingUpdate": Value::Nothing };
            self.editor.set(&keys(&["spec", "updateStrategy"]), on_delete);
            self.notes.push(
                "spec.updateStrategy becomes OnDelete. After you apply this, delete the pods one at a time, and wait \
                 until each is ready and the cluster is green again"
                    .to_owned(),
            );
        } else if find(self.editor.root(), &strategy).and_then(Value::text) == Some("OnDelete") {
            self.notes.push(
                "spec.updateStrategy is OnDelete: delete the pods yourself, one at a time, and wait until each is \
                 ready again"
                    .to_owned(),
            );
        }
        if let Some(size) = find(self.editor.root(), &keys(&["spec", "replicas"])).and_then(Value::whole) {
            self.notes.push(format!(
                "spec.replicas is {size}, and `kubectl apply` will set that count. If more pods are running, \
                 update it first, or the extra members are stopped without being decommissioned"
            ));
        }
        let ready = keys(&["spec", "minReadySeconds"]);
        if rolls && find(self.editor.root(), &ready).and_then(Value::whole).is_none_or(|seconds| seconds < SEEN_AGAIN) {
            self.editor.set(&ready, Value::Whole(SEEN_AGAIN));
        }
    }

    fn pod(&mut self, facts: &Facts, parts: &PilotParts) {
        let token = in_pod(&["automountServiceAccountToken"]);
        match &facts.account {
            Some(account) => {
                let mounted = find(self.editor.root(), &token) == Some(&Value::Flag(true));
                let who = if mounted {
                    "automountServiceAccountToken gives them to every container: set it to false if none of yours \
                     needs the token"
                } else {
                    self.editor.set(&token, false);
                    "only the pilot container gets the token: set automountServiceAccountToken to true if one of \
                     yours needs it"
                };
                self.notes.push(format!(
                    "the pods keep ServiceAccount {account}, which needs the pilots' RBAC permissions; {who}"
                ));
            }
            None => {
                let account = names::account(self.editor.root().text_at(&["metadata", "name"]).unwrap_or_default());
                self.editor.set(&in_pod(&["serviceAccountName"]), account);
                self.editor.set(&token, false);
            }
        }
        self.editor.set(&in_pod(&["terminationGracePeriodSeconds"]), parts.grace);
        if let Some(group) = &facts.volume_group {
            self.editor.set(&in_pod(&["securityContext", "fsGroup"]), group.clone());
            self.editor.set(&in_pod(&["securityContext", "fsGroupChangePolicy"]), "OnRootMismatch");
        }
    }

    fn database(&mut self, facts: &Facts, parts: &PilotParts) {
        let container = facts.container.as_str();
        for what in ["command", "args"] {
            let found = find(self.editor.root(), &in_container(container, &[what]));
            if let Some(Value::List(words)) = found.filter(|_| !parts.adopt)
                && let Some(instead) = self.injection.instead_of_command()
            {
                let words: Vec<&str> = words.iter().filter_map(Value::text).collect();
                // A program's name and its switches hold no setting that could be lost.
                if words.iter().all(|word| matches("[a-z]+|-[a-zA-Z]", word)) {
                    continue;
                }
                let shown: String = words.join(" ").chars().take(80).filter(|c| !c.is_control()).collect();
                self.notes.push(format!("{what} of container {container} (`{shown}`) is not run: {instead}"));
            }
        }
        self.editor.set(&in_container(container, &["command"]), parts.launch_command());
        self.editor.set(&in_container(container, &["args"]), parts.launch_args());
        // A probe would kill a member that waits or bootstraps, and the launcher does what a hook did.
        for what in ["startupProbe", "livenessProbe", "readinessProbe", "lifecycle"] {
            let at = in_container(container, &[what]);
            if find(self.editor.root(), &at).is_some_and(|found| *found != Value::Nothing) {
                // Of a set that `kubectl apply` has not made it takes out only what is said to be nothing.
                self.editor.set(&at, Value::Nothing);
            }
        }
        let (profile, injection) = (self.profile, self.injection);
        injection.finish(self, parts);
        let mut uid = in_container(container, &["env"]);
        uid.push(Step::named("POD_UID"));
        if find(self.editor.root(), &uid).is_none() {
            self.editor.append(&in_container(container, &["env"]), "name", parts.launch_env());
        }
        for entry in facts.run_as.entries() {
            self.editor.set(&in_container(container, &["securityContext", &entry.key]), entry.value.clone());
        }
        for mount in parts.launch_mounts(profile) {
            self.editor.append(&in_container(container, &["volumeMounts"]), "mountPath", mount);
        }
    }
}
