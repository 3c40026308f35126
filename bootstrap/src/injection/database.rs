//! Which container of a set is the database, on which claim its data is, and as whom it runs.

use super::edit::{Step, find, keys};
use super::facts::{Judge, in_container, in_pod};
use super::{Injection, Options};
use crate::manifest::tree::{Map, Value};
use crate::profile::image::{Image, is_floating_image};
use crate::profile::rules::ImageKind;
use policies::policy::fault::{Fault, quiet, quoted};

/// Where the data volume is mounted.
pub(crate) struct Data {
    /// Its claim template.
    pub(crate) claim: String,
    /// The driver's directory, in both containers.
    pub(crate) path: String,
    pub(crate) sub_path: Option<String>,
    /// Whether it was chosen among several mounts of PVCs.
    pub(crate) has_siblings: bool,
    /// The user's own mount, if that is below `path`. The injection then adds the one at `path`.
    pub(crate) inner_mount: Option<Map>,
    /// A directory that must stay off the PVC.
    pub(crate) scratch: Option<String>,
}

/// The remedy for data in PVCs that come from no claim template.
pub(crate) fn rebind_remedy(injection: &dyn Injection, claims: &str) -> String {
    format!(
        "A new claim template starts empty, so run `pilot adopt`, which moves the volume of PVC {claims} to it \
         (docs/tasks/adopt.md). Or leave the server running, and {}",
        injection.data_transfer()
    )
}

/// The words of every remedy for a running server whose data is outside a PVC.
pub(crate) const RESTART_LOSES_DATA: &str = "any restart loses it";

/// If a restart would lose the data, withdraws the remedies that restart the server.
pub(crate) fn without_restarts(mut faults: Vec<Fault>) -> Vec<Fault> {
    let is_about_data = |fault: &Fault| fault.remedy.contains(RESTART_LOSES_DATA);
    if faults.iter().any(is_about_data) {
        for fault in faults.iter_mut().filter(|fault| fault.path.starts_with("spec.") && !is_about_data(fault)) {
            fault.remedy = "change this only in the new cluster, because a restart may lose the data".to_owned();
        }
    }
    faults
}

impl Judge<'_> {
    /// The database's container.
    pub(crate) fn container(&mut self, options: &Options) -> Option<String> {
        let at = in_pod(&["containers"]);
        let containers: Vec<(String, String)> = self
            .set
            .list_at(&["spec", "template", "spec", "containers"])
            .iter()
            .filter_map(|c| Some((c.name()?.to_owned(), c.text_at(&["image"]).unwrap_or_default().to_owned())))
            .collect();
        let names: Vec<&str> = containers.iter().map(|(name, _)| name.as_str()).collect();
        if containers.is_empty() {
            self.missing(&at, "include the database container", "check that this is the right StatefulSet");
            return None;
        }
        let chosen = match &options.container {
            Some(wanted) => match containers.iter().find(|(name, _)| name == wanted) {
                Some(found) => found.clone(),
                None => {
                    let rule = format!("include {wanted}, which --container names");
                    self.conflict(&at, &names.join(", "), &rule, "pass one of these to --container");
                    return None;
                }
            },
            None => {
                let is_database = |(_, name): &&(String, String)| self.injection.recognizes(&Image::parse(name));
                let mut candidates: Vec<_> = containers.iter().filter(is_database).collect();
                if let ([], [_]) = (candidates.as_slice(), containers.as_slice()) {
                    candidates = containers.iter().collect();
                }
                let [one] = candidates.as_slice() else {
                    let (found, rule) = if candidates.is_empty() {
                        (names.join(", "), "include a container with a known database image")
                    } else {
                        let names: Vec<&str> = candidates.iter().map(|(name, _)| name.as_str()).collect();
                        (names.join(", "), "include only one database container")
                    };
                    self.conflict(&at, &found, rule, "select it with --container");
                    return None;
                };
                (*one).clone()
            }
        };
        self.known(&chosen, options).then_some(chosen.0)
    }

    fn known(&mut self, (container, name): &(String, String), options: &Options) -> bool {
        let (profile, before) = (self.profile, self.faults.len());
        let image = Image::parse(name);
        if options.known_layout {
            let starts_by_image = self.in_database(container, "command").is_empty();
            // `pilot adopt` reads the running server's flags instead.
            let is_unchecked = self.is_first_adoption(options) && !self.options.is_applied;
            if starts_by_image && is_unchecked && self.injection.translates_configuration() {
                self.notes.push(
                    "warning: the image's own CMD and entry point no longer apply, and may turn on passwords or TLS: first \
                     write their flags into `args`, or use `pilot adopt`, which checks the running server".to_owned(),
                );
            }
            if matches!(profile.image_kind(&image), ImageKind::Foreign | ImageKind::Unsupported(_)) {
                self.notes.push(format!(
                    "image {} is not supported, to judge by its name, but --database overrides that",
                    quoted(name)
                ));
            }
        } else if self.injection.recognizes(&image) {
            self.check_image(container, &image, options.adopt);
            // Another version has the same layout, so the other checks still apply.
            return profile.image_kind(&image) != ImageKind::Foreign;
        } else {
            let known: Vec<&str> = profile.registry.all.iter().map(|profile| profile.name).collect();
            let rule = format!("be a known database image ({})", known.join(", "));
            let mut remedy = format!("if it has the layout of an official image, pass --database {}", known.join("|"));
            if options.adopt {
                remedy.push_str(". Otherwise leave it running, and see docs/tasks/import.md");
            }
            self.conflict(&in_container(container, &["image"]), &quoted(name), &rule, &remedy);
        }
        self.faults.len() == before
    }

    /// Rejects an image that the restart of an adoption could replace by another release.
    pub(super) fn check_pinned(&mut self, container: &str, options: &Options) {
        let at = in_container(container, &["image"]);
        let image = find(self.set, &at).and_then(Value::text).unwrap_or_default();
        // `pilot adopt` makes this check itself, after all others.
        if self.is_first_adoption(options) && !self.options.is_applied && is_floating_image(image) {
            let rule = "name a version, or the restart may pull one that upgrades or refuses the data";
            let remedy = "ask the running server for its version, and set exactly that as the tag";
            self.conflict(&at, &quoted(image), rule, remedy);
        }
    }

    fn check_image(&mut self, container: &str, image: &Image<'_>, adopts: bool) {
        let (at, profile) = (in_container(container, &["image"]), self.profile);
        match profile.image_kind(image) {
            ImageKind::Supported(_) => {}
            ImageKind::Unknown => self.notes.push(profile.unknown_version(image)),
            ImageKind::Foreign => {
                let remedy = if adopts {
                    format!(
                        "this layout cannot be adopted, so leave the image as it is, and {}",
                        self.injection.data_transfer()
                    )
                } else {
                    format!("use {} for a new cluster, and never on this image's data", profile.image)
                };
                self.conflict(&at, &quoted(image.whole), "have the official image's layout", &remedy);
            }
            ImageKind::Unsupported(version) => {
                let numbers =
                    |version: &str| Vec::from_iter(version.split('.').map_while(|part| part.parse::<u32>().ok()));
                let remedy = if numbers(version) > numbers(profile.versions.default) {
                    "use a pilotmesh release that supports it; an older version cannot open its data"
                } else {
                    "choose a supported version for a new cluster; upgrade a running one first, with your current tooling \
                     and by the steps that the database prescribes"
                };
                let mut remedy = remedy.to_owned();
                if adopts && numbers(version) < numbers(profile.versions.default) {
                    remedy.push_str(&format!(". Or leave it running, and {}", self.injection.data_transfer()));
                }
                self.conflict(&at, &quoted(version), &format!("be {}", profile.versions.description), &remedy);
            }
        }
    }

    pub(crate) fn data(&mut self, container: &str, options: &Options) -> Option<Data> {
        let templates = self.claim_templates();
        let mounts_at = in_container(container, &["volumeMounts"]);
        let none = Vec::new();
        let mounts = match find(self.set, &mounts_at) {
            Some(Value::List(mounts)) => mounts,
            Some(_) | None => &none,
        };
        let of_claims: Vec<&Value> = mounts
            .iter()
            .filter(|mount| mount.name().is_some_and(|name| templates.contains(&name)))
            .filter(|mount| options.claim_template.as_deref().is_none_or(|wanted| mount.name() == Some(wanted)))
            .collect();
        let mounted_at = |path: &str| self.mount_at(container, path).filter(|mount| of_claims.contains(mount));
        let usual =
            mounted_at(self.profile.data_dir).or_else(|| mounted_at(&format!("{}/data", self.profile.data_dir)));
        let chosen = match (of_claims.as_slice(), usual.as_slice()) {
            ([one], _) | (_, [one]) => one,
            ([], _) => {
                self.no_claim(container, mounts, options);
                return None;
            }
            (several, _) => {
                let names: Vec<&str> = several.iter().filter_map(|mount| mount.name()).collect();
                let remedy = "select the data PVC with --claim-template";
                self.conflict(&mounts_at, &names.join(", "), "identify one data PVC", remedy);
                return None;
            }
        };
        let path = chosen.text_at(&["mountPath"])?.trim_end_matches('/').to_owned();
        let injection = self.injection;
        let lies_below = |mount: &&Value| {
            let at = mount.text_at(&["mountPath"]).unwrap_or_default();
            let below = at.trim_end_matches('/').strip_prefix(path.as_str()).and_then(|rest| rest.strip_prefix('/'));
            below.is_some_and(|below| !injection.separable_directories().contains(&below))
        };
        if let Some(part) = mounts.iter().find(lies_below) {
            let found = quoted(part.text_at(&["mountPath"]).unwrap_or_default());
            let rule = "hold all of a member's data, or a leftover part could be mistaken for another member's";
            self.conflict(
                &mounts_at,
                &found,
                &format!("not be a separate volume ({path} has to {rule})"),
                "while the member is stopped, copy its files to the same path on the data PVC, and only then remove the mount",
            );
        }
        if chosen.at(&["subPathExpr"]).is_some() || chosen.at(&["readOnly"]) == Some(&Value::Flag(true)) {
            let rule = "be writable and use a fixed path, because the pilot stores its state files there";
            let remedy = if options.adopt && chosen.at(&["subPathExpr"]).is_some() {
                format!(
                    "without subPathExpr the server would start on an empty directory. If its value is the same in every \
                     pod, write that as subPath. Otherwise leave the pods running, and {}",
                    injection.data_transfer()
                )
            } else {
                "remove readOnly and subPathExpr".to_owned()
            };
            self.conflict(&mounts_at, "read-only or uses subPathExpr", rule, &remedy);
        }
        let mut data = Data {
            claim: chosen.name()?.to_owned(),
            path,
            sub_path: chosen.text_at(&["subPath"]).map(str::to_owned),
            has_siblings: of_claims.len() > 1,
            inner_mount: None,
            scratch: None,
        };
        injection.locate_data(self, container, &mut data, options);
        Some(data)
    }

    fn no_claim(&mut self, container: &str, mounts: &[Value], options: &Options) {
        let at = keys(&["spec", "volumeClaimTemplates"]);
        let claims = Vec::from_iter(self.plain_claims(container).into_iter().map(|(name, _)| quiet(name))).join(", ");
        let add =
            format!("add a volumeClaimTemplate and mount it at {} in container {container}", self.profile.data_dir);
        let remedy = if options.adopt {
            format!(
                "this cluster cannot be adopted, because a new volume would start empty, and if the data is on \
                 no persistent volume, {RESTART_LOSES_DATA}: leave it running, and {}",
                self.injection.data_transfer()
            )
        } else {
            add.clone()
        };
        let on = mounts
            .iter()
            .find(|mount| mount.text_at(&["mountPath"]) == Some(self.profile.data_dir))
            .and_then(Value::name);
        let volumes = self.set.list_at(&["spec", "template", "spec", "volumes"]);
        let volume = volumes.iter().find(|volume| on.is_some() && volume.name() == on);
        match (volume, &options.claim_template) {
            (Some(volume), _) if volume.at(&["emptyDir"]).is_some() => {
                let mut at = in_pod(&["volumes"]);
                at.push(Step::named(on.unwrap_or_default()));
                let rule = "be a PVC, because an emptyDir is lost with its pod";
                self.conflict(&at, "an emptyDir that holds the data", rule, &remedy);
            }
            (_, Some(wanted)) => {
                let rule = "include the template that --claim-template names, mounted in the database container";
                self.conflict(&at, &format!("missing {wanted}"), rule, "correct the name, or mount it");
            }
            (Some(_) | None, None) => {
                let obstacle = self.injection.adoption_needs(self, container).obstacle;
                let remedy = match (claims.is_empty(), options.adopt, obstacle) {
                    (true, ..) => remedy,
                    (false, _, Some(obstacle)) => format!(
                        "for a new, empty cluster, {add}. To keep the data in PVC {claims}: {obstacle}, so leave it \
                         running, and {}",
                        self.injection.data_transfer()
                    ),
                    (false, true, None) => {
                        format!("it needs a volumeClaimTemplate. {}", rebind_remedy(self.injection, &claims))
                    }
                    (false, false, None) => format!("{add}. To keep the data in PVC {claims}, run `pilot adopt`"),
                };
                self.missing(&at, "give each member a PVC for its data", &remedy);
            }
        }
    }

    /// User and group that the database's container needs beside what it has, and the group of its volumes where the pod
    /// names none. Databases refuse to run as root, and the image's own entry point, which would change the user, is not run.
    pub(super) fn run_as(&mut self, container: &str, options: &Options) -> Option<(Map, Option<Value>)> {
        let mut own = Map::default();
        let effective = |name: &str| {
            let of_container = find(self.set, &in_container(container, &["securityContext", name]));
            (of_container, of_container.or_else(|| find(self.set, &in_pod(&["securityContext", name]))))
        };
        let ((own_user, user), (own_group, group)) = (effective("runAsUser"), effective("runAsGroup"));
        own = own.with("runAsUser", own_user.cloned()).with("runAsGroup", own_group.cloned());
        // What lets the database container pass a Pod Security level or an SELinux policy must hold for the pilot's too.
        for field in ["runAsNonRoot", "seccompProfile", "seLinuxOptions"] {
            let of_pod = find(self.set, &in_pod(&["securityContext", field]));
            own = own.with(field, effective(field).0.filter(|value| Some(*value) != of_pod).cloned());
        }
        let fs_group = in_pod(&["securityContext", "fsGroup"]);
        let for_volumes = |group: Option<&Value>| match find(self.set, &fs_group) {
            _ if self.options.platform_ids => None,
            Some(_) => None,
            None => group.cloned(),
        };
        let at = in_container(container, &["securityContext", "runAsUser"]);
        let image_ids = self.injection.image_ids(self, container);
        let mut remedy = format!("set it to the image's user, which is {} unless you have changed it", image_ids.0);
        if options.adopt {
            remedy.push_str(". It must own the data: check that with `ls -ln` in the running pod");
        }
        let stays_root = options.adopt && self.injection.runs_as_root(self, container);
        match user.map(Value::whole) {
            Some(Some(0)) if !stays_root => {
                let rule = if self.injection.adopts_as_root() && options.adopt {
                    "not be root, because the image's entry point gave the data to its own user".to_owned()
                } else if self.injection.adopts_as_root() {
                    "not be root in a new cluster".to_owned()
                } else {
                    format!("not be root, because {} refuses to run as root", self.profile.title)
                };
                self.conflict(&at, "0", &rule, &remedy);
                None
            }
            Some(_) => {
                let group = for_volumes(group.or(user));
                Some((own, group))
            }
            None if self.options.platform_ids => Some((own, None)),
            None if options.known_layout => {
                let rule = "be set, because the image's entry point, which would switch the user, is not run";
                self.missing(&at, rule, &remedy);
                None
            }
            None => {
                let (user, image_group) = if stays_root { (0, 0) } else { image_ids };
                let (user, image_group) = (Value::from(user), Value::from(image_group));
                let volumes = for_volumes(Some(group.unwrap_or(&user)));
                let group = group.unwrap_or(&image_group);
                let own = own.with("runAsUser", Some(user.clone())).with("runAsGroup", Some(group.clone()));
                Some((own, volumes))
            }
        }
    }
}
