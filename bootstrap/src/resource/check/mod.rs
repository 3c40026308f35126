//! The checks for a well-formed resource whose pods could still not start. The chart's `_check.tpl` makes the same ones.

pub(crate) mod cautions;
pub(crate) mod given;
pub mod intent;
pub(crate) mod jvm;
pub(crate) mod kubernetes;
mod pod;
mod rules;
pub(crate) mod settings;

use super::reader::{Found, Reader};
use super::{Cluster, Quantity, Resource};
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::image::Image;
use crate::profile::rules::ImageKind;
use policies::policy::fault::Fault;
use policies::policy::file::Node;

/// The memory limit in MiB below which no supported server starts.
const DATABASE_MEMORY: u128 = 256;
/// The same for the pilot.
const PILOT_MEMORY: u128 = 8;

/// Returns the errors and adds the warnings. `cluster` is the resource if it could be read.
pub(crate) fn run(
    profile: &'static Profile,
    resource: &dyn Resource,
    root: &Node,
    cluster: Option<&Cluster>,
    warnings: &mut Vec<String>,
) -> Vec<Fault> {
    let mut reader = Reader { profile, faults: Vec::new() };
    let root = Found { path: String::new(), node: root };
    let Some(spec) = root.find("spec") else { return Vec::new() };
    kubernetes::check(&mut reader, &root);
    let is_well_formed = reader.faults.is_empty();
    given::check_requests(&mut reader, &spec);
    given::check_backup_plugin(&mut reader, &spec);
    let version = image(&mut reader, &spec, warnings).or_else(|| spec.node.scalar_at("version"));
    let version = version.as_deref().unwrap_or(profile.versions.default);
    if spec.node.scalar_at("checkSettings").as_deref() != Some("false") {
        settings::check(&mut reader, &spec, version, warnings);
        given::check_harm(&mut reader, &spec);
        if is_well_formed && let Some(cluster) = cluster {
            cautions::check(&mut reader, &spec, cluster, warnings);
        }
    }
    let mut limits = Vec::from_iter(memory(&mut reader, &spec, DATABASE_MEMORY));
    for pool in spec.find("pools").iter().flat_map(Found::items) {
        limits.extend(memory(&mut reader, &pool, DATABASE_MEMORY));
    }
    if let Some(pilot) = spec.find("pilot") {
        memory(&mut reader, &pilot, PILOT_MEMORY);
    }
    jvm::check(&mut reader, &spec, limits.into_iter().min(), warnings);
    resource.check(&mut reader, &spec, version, warnings);
    if is_well_formed && let Some(cluster) = cluster {
        pod::check(&mut reader, &spec, cluster);
        super::generated::check_secret_names(&mut reader, &spec, cluster);
        warnings.extend(pod::identity_warnings(cluster));
        warnings.extend(intent::warnings(profile, &cluster.metadata.name, &spec));
        warnings.extend(rules::warnings(profile, spec.node));
        warnings.extend(rules::beyond_limits(profile, &spec));
    }
    for field in ["service.type", "readService.type"] {
        let is_exposed = spec.node.scalar_at(field).is_some_and(|kind| kind != "ClusterIP");
        if is_exposed && spec.node.scalar_at("network.clients").as_deref() != Some("anybody") {
            warnings.push(format!(
                "spec.{field} exposes the database, but the NetworkPolicy blocks outside clients: set spec.network.clients \
                 to anybody, or add a NetworkPolicy of your own"
            ));
        }
    }
    reader.faults
}

/// Checks `image`, and returns the version that its tag names.
fn image(reader: &mut Reader, spec: &Found<'_>, warnings: &mut Vec<String>) -> Option<String> {
    let (found, profile) = (spec.find("image")?, reader.profile);
    let name = found.node.scalar()?;
    let image = Image::parse(&name);
    let is_official = image.repository.trim_start_matches("docker.io/").trim_start_matches("library/") == profile.image;
    let is_declared = spec.find("version").is_some() && !is_official;
    match profile.image_kind(&image) {
        ImageKind::Supported(version) => return Some(version.to_owned()),
        ImageKind::Foreign => {
            let rule = format!("have the layout of the official {} image", profile.title);
            reader.beyond(&found, &rule, &format!("use {}, or an image built from it", profile.image));
        }
        ImageKind::Unsupported(_) | ImageKind::Unknown if is_declared => {}
        ImageKind::Unsupported(_) => {
            let rule = format!("hold a supported version ({})", profile.versions.description);
            reader.beyond(&found, &rule, "use such an image; if the tag is your own numbering, set spec.version");
        }
        ImageKind::Unknown => warnings.push(profile.unknown_version(&image)),
    }
    None
}

/// Checks that a memory limit is at least `least` MiB, and returns it in bytes.
fn memory(reader: &mut Reader, owner: &Found<'_>, least: u128) -> Option<u128> {
    let found = owner.find("resources.limits.memory")?;
    let limit = Quantity::parse(&found.node.scalar()?)?;
    if limit.units() >= least << 20 {
        return Some(limit.units());
    }
    let remedy = match limit.as_str().strip_suffix('m') {
        Some(number) => format!("m means thousandths of a byte; did you mean {number}Mi?"),
        None => "raise it, and write a unit such as Mi or Gi".to_owned(),
    };
    reader.beyond(&found, &format!("be at least {least}Mi, or the container cannot start"), &remedy);
    None
}
