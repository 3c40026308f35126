//! Values for a StatefulSet of the user's. Its manifest describes the pods, and the values describe the rest.

use super::{ChartValues, CheckedValues, ValuesError, as_the_chart_reads};
use crate::manifest::Value;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::image::Image;
use crate::profile::rules::{ImageKind, matches};
use crate::resource::defaults::set_default;
use crate::resource::normalize::spellings;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{Faults, quoted};
use policies::policy::file::{Node, Written};

const IN_THE_POD: &str = "write it in the StatefulSet's pod template";
const IN_THE_CLAIM: &str = "write it in the StatefulSet's volumeClaimTemplates";
const IN_THE_SERVICE: &str = "write it in your own Service";
const IN_THE_SERVER: &str = "set that name in the database container, as you would without pilots";
const USE_THE_CHART: &str = "use the chart for a cluster with several StatefulSets";

/// The values that cannot apply, each with its remedy.
const INAPPLICABLE: [(&str, &str); 21] = [
    ("env", IN_THE_POD),
    ("envFrom", IN_THE_POD),
    ("podTemplate", IN_THE_POD),
    ("imagePullSecrets", IN_THE_POD),
    ("grace", "set terminationGracePeriodSeconds in the StatefulSet's pod template"),
    ("commitLog", IN_THE_CLAIM),
    ("volumeClaims", IN_THE_CLAIM),
    ("headlessService", IN_THE_SERVICE),
    ("clusterName", IN_THE_SERVER),
    ("rack", IN_THE_SERVER),
    ("spread.racks", IN_THE_SERVER),
    ("racks", USE_THE_CHART),
    ("pools", USE_THE_CHART),
    ("upgradeFrom", "give the StatefulSet the annotation pilotmesh.io/upgrade-from with this image"),
    ("egress", "write a NetworkPolicy of your own"),
    ("helperLabels", "add them to the output, for example with Kustomize"),
    ("adopted", "use the chart for the values that `pilot adopt --values` has printed"),
    ("monitoring.runbookUrl", "set monitoring.runbookBaseUrl, which leads each alert to its own runbook"),
    ("wait", "remove it, because only Helm uses it"),
    ("document", "remove it, because the StatefulSet holds the member count"),
    ("stopped", "set the StatefulSet's replicas to 0"),
];

/// What the values must agree with.
pub(crate) struct Manifest<'a> {
    pub(crate) profile: &'static Profile,
    /// The StatefulSet without pilots.
    pub(crate) set: &'a Value,
    pub(crate) container: &'a Value,
    /// The claim template of the data.
    pub(crate) claim: &'a Value,
    /// Whether its `replicas` is what earlier values said, and so no choice of its own.
    pub(crate) has_derived_size: bool,
    /// Whether it says how its pods share nodes.
    pub(crate) places_pods: bool,
    /// The pilot image of the command line.
    pub(crate) pilot_image: Option<&'a str>,
}

impl ChartValues {
    /// Checks the values together with what the manifest says in their place. Also returns them as they were written.
    pub(crate) fn check_for(mut self, manifest: &Manifest<'_>) -> Result<(CheckedValues, Value), ValuesError> {
        as_the_chart_reads(&mut self.root);
        let mut written = self.root.clone();
        spellings(&mut written);
        let values = Found { path: String::new(), node: &written };
        let mut reader = Reader { profile: manifest.profile, faults: Vec::new() };
        refuse_inapplicable(&mut reader, &values, manifest);
        refuse_differences(&mut reader, &values, manifest);
        if let Some(faults) = Faults::collect(&self.source, reader.faults) {
            return Err(faults.into());
        }
        complete(&mut self.root, &written, manifest);
        let mut checked = self.check()?;
        // The injection gives these itself, from the real pod.
        checked.warnings.retain(|warning| !matches("members is .*|.*(cloud|workload|Azure) identity.*", warning));
        Ok((checked, Value::from(&written)))
    }
}

fn refuse_inapplicable(reader: &mut Reader, values: &Found<'_>, manifest: &Manifest<'_>) {
    let mut refuse = |path: &str, remedy: &str| {
        if let Some(found) = values.find(path).filter(|found| found.node.value != Written::Flag(false)) {
            reader.conflict(&found, "set", "be omitted for `pilot inject`", remedy);
        }
    };
    for (path, remedy) in INAPPLICABLE {
        refuse(path, remedy);
    }
    for entry in values.node.find("pod").map(NodeExt::entries).unwrap_or_default() {
        if entry.name() != "platformIds" {
            refuse(&format!("pod.{}", entry.name()), IN_THE_POD);
        }
    }
    if !manifest.profile.has_primary {
        refuse("service", IN_THE_SERVICE);
    }
    if manifest.places_pods || has_spread_constraints(manifest) {
        refuse("spread", "the StatefulSet places its pods itself, so remove it here or there");
    }
}

fn has_spread_constraints(manifest: &Manifest<'_>) -> bool {
    !manifest.set.list_at(&["spec", "template", "spec", "topologySpreadConstraints"]).is_empty()
}

/// The values that the manifest also has a field for, each with what it says there.
fn counterparts<'a>(manifest: &Manifest<'a>) -> Vec<(String, Option<&'a Value>)> {
    let mut all = vec![
        ("name".to_owned(), manifest.set.at(&["metadata", "name"])),
        ("image".to_owned(), manifest.container.at(&["image"])),
        ("storage.size".to_owned(), manifest.claim.at(&["spec", "resources", "requests", "storage"])),
        ("storage.class".to_owned(), manifest.claim.at(&["spec", "storageClassName"])),
    ];
    for bound in ["requests", "limits"] {
        for resource in ["cpu", "memory", "ephemeral-storage"] {
            all.push((format!("resources.{bound}.{resource}"), manifest.container.at(&["resources", bound, resource])));
        }
    }
    all
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Text(text) => Some(text.clone()),
        Value::Whole(number) => Some(number.to_string()),
        Value::Fraction(number) => Some(number.to_string()),
        Value::Nothing | Value::Flag(_) | Value::List(_) | Value::Map(_) => None,
    }
}

fn refuse_differences(reader: &mut Reader, values: &Found<'_>, manifest: &Manifest<'_>) {
    let mut compare = |path: &str, own: Option<String>, owner: &str| {
        let Some(found) = values.find(path) else { return };
        if text_of(&found.node.into()) == own {
            return;
        }
        let own = own.map_or_else(|| "none".to_owned(), |own| quoted(&own));
        let rule = format!("agree with {owner}, which has {own}");
        reader.beyond(&found, &rule, &format!("set it in {owner}, and remove it here"));
    };
    let set = "the StatefulSet";
    compare("database", Some(manifest.profile.name.to_owned()), set);
    for (path, own) in counterparts(manifest) {
        compare(&path, own.and_then(text_of), set);
    }
    if let ImageKind::Supported(version) = image_kind(manifest) {
        compare("version", Some(version.to_owned()), "the StatefulSet's image");
    }
    if let Some(replicas) = manifest.set.at(&["spec", "replicas"]).filter(|_| !manifest.has_derived_size) {
        compare("members", text_of(replicas), "the StatefulSet's replicas");
    }
    if let Some(image) = manifest.pilot_image {
        compare("pilot.image", Some(image.to_owned()), "--image or PILOT_IMAGE");
    }
}

fn image_kind<'a>(manifest: &Manifest<'a>) -> ImageKind<'a> {
    manifest.profile.image_kind(&Image::parse(manifest.container.text_at(&["image"]).unwrap_or_default()))
}

/// Adds what the manifest says, so that the settings and the policy are checked against the real pod.
fn complete(root: &mut Node, written: &Node, manifest: &Manifest<'_>) {
    let mut add = |path: &str, value: Written| {
        if written.find(path).is_none() {
            set_default(root, path, value);
        }
    };
    add("database", Written::Text(manifest.profile.name.to_owned()));
    // The injection itself refuses such an image, unless --database vouches for it.
    let is_doubtful = matches!(image_kind(manifest), ImageKind::Foreign | ImageKind::Unsupported(_));
    for (path, own) in counterparts(manifest) {
        if let Some(own) = own.and_then(text_of).filter(|_| path != "image" || !is_doubtful) {
            add(&path, Written::Text(own));
        }
    }
    let replicas = manifest.set.at(&["spec", "replicas"]).and_then(Value::whole).unwrap_or(1);
    if replicas > 0 {
        add("members", Written::Whole(replicas));
    }
    if let Some(image) = manifest.pilot_image {
        add("pilot.image", Written::Text(image.to_owned()));
    }
    if manifest.places_pods {
        add("spread.nodes", Written::Text("off".to_owned()));
    }
    if manifest.places_pods || has_spread_constraints(manifest) {
        add("spread.zones", Written::Text("off".to_owned()));
    }
}
