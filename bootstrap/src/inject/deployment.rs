//! A Deployment in place of a StatefulSet. It is refused, together with all that would still be refused after its conversion.

use super::select;
use super::survey::survey;
use crate::injection::companions::identity;
use crate::injection::database::rebind_remedy;
use crate::injection::edit::Step;
use crate::injection::{Options, inject};
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::profile::image::Image;
use policies::policy::fault::{Fault, FaultKind, Position, quiet};

/// Whether this is a Deployment of the database that the options mean.
pub(super) fn runs_database(object: &Map, options: &Options) -> bool {
    let (kind, name) = identity(object);
    if kind != "Deployment" {
        return false;
    }
    if let Some(wanted) = &options.set {
        return name == wanted;
    }
    let workload = Value::from(object.clone());
    let (_, injection) = select(&workload, options);
    let containers = workload.list_at(&["spec", "template", "spec", "containers"]);
    let mut images = containers.iter().filter_map(|container| container.text_at(&["image"]));
    images.any(|image| injection.recognizes(&Image::parse(image)))
}

/// Every reason why this Deployment gets no pilots.
pub(super) fn obstacles(
    deployment: &Map,
    others: &[&Map],
    place: &dyn Fn(&[Step]) -> Position,
    options: &Options,
) -> Vec<Fault> {
    let (_, name) = identity(deployment);
    let (set, claims) = converted(deployment);
    let (_, injection) = select(&Value::from(set.clone()), options);
    let convert = "with podManagementPolicy: Parallel, a headless Service and a volumeClaimTemplate";
    let adopting = Options { adopt: true, ..options.clone() };
    let obstacle = survey(&set, others, &adopting).ok().and_then(|found| found.deployment_obstacle());
    let import = obstacle.map(|obstacle| format!("{obstacle}, so leave it running, and {}", injection.data_transfer()));
    let remedy = match (claims.is_empty(), options.adopt) {
        (true, true) => format!(
            "it has no PVC, so a restart may lose its data: leave it running, and {}",
            injection.data_transfer()
        ),
        (true, false) => format!("convert it to a StatefulSet {convert}"),
        (false, true) => import.unwrap_or_else(|| {
            format!(
                "it needs a StatefulSet {convert}. {}. Before you edit its pods, set its strategy to Recreate, or two \
                 servers run on one volume",
                rebind_remedy(injection, &claims.join(", "))
            )
        }),
        (false, false) => format!(
            "for a new, empty cluster, convert it to a StatefulSet {convert}. To keep the data in PVC {}{}",
            claims.join(", "),
            import.map_or_else(|| ", run `pilot adopt`".to_owned(), |import| format!(": {import}"))
        ),
    };
    let mut faults = vec![Fault {
        at: place(&[]),
        path: String::new(),
        kind: FaultKind::Missing,
        found: format!("a manifest with Deployment {}", quiet(name)),
        rule: "contain the database's StatefulSet (apps/v1)".to_owned(),
        remedy,
    }];
    let mut further = inject(select, &set, others, place, options, None).err().unwrap_or_default();
    // The first remedy covers the claim template.
    further.retain(|fault| fault.path != "spec.volumeClaimTemplates");
    faults.append(&mut further);
    faults
}

/// The StatefulSet that the Deployment would become, and the names of the PVCs that its claim templates replace.
fn converted(deployment: &Map) -> (Map, Vec<String>) {
    let workload = Value::from(deployment.clone());
    let volumes = workload.list_at(&["spec", "template", "spec", "volumes"]);
    let mut claims = Vec::new();
    let mut templates = Vec::new();
    for volume in volumes {
        if let Some(claim) = volume.text_at(&["persistentVolumeClaim", "claimName"]) {
            claims.push(quiet(claim));
            templates.push(map! { "metadata": map! { "name": volume.name().unwrap_or_default() } });
        }
    }
    let mut set = deployment.clone();
    if let Some(spec) = set.get_mut("spec").and_then(Value::map_mut) {
        spec.set("serviceName", names::members(identity(deployment).1));
        spec.set("podManagementPolicy", "Parallel");
        spec.set("volumeClaimTemplates", templates);
    }
    (set, claims)
}
