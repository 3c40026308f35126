//! CPU and memory that change in place, by the template, by a rule or by someone else.

use crate::world::*;
use policies::automation::Tracker;
use policies::plan::Action;
use policies::policy::Limits;
use policies::policy::Policy;
use policies::policy::schedule::parse_rfc3339;
use policies::world::amounts::{Amount, Amounts, Container, Resize};
use policies::world::resize::{CPU_BY_RULE, CPU_CHANGED_AT, ResizeRefusal};
use policies::world::{ObservedState, PodFacts, Target};
use protocol::health::MemoryReport;
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use protocol::record::OperationKind;
use protocol::scaling::Reading;
use protocol::time::Timestamp;

const GIB: u64 = 1 << 30;

/// The CPU limit is twice the request.
fn amounts(cpu: u64, gib: u64) -> Amounts {
    let memory = Some(gib * GIB);
    Amounts {
        cpu: Amount { request: Some(cpu), limit: Some(cpu * 2) },
        memory: Amount { request: memory, limit: memory },
    }
}

fn parse(scale: &str) -> Result<Policy, String> {
    let file = format!(
        "{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: t}}, spec: {{scale: {{{scale}}}}}}}"
    );
    Policy::parse(&file, "p.yaml").map_err(|faults| faults.to_string())
}

struct Cluster {
    world: ObservedState,
    /// The reason of the restart that was opened.
    restart: Option<String>,
    /// Whether time passes while a member waits for the others.
    is_patient: bool,
}

impl Cluster {
    /// Three members with 500m and 2Gi.
    fn new() -> Self {
        let mut world = healthy(&[0, 1, 2], 3);
        world.clock = Some(1_000_000);
        world.set.template.amounts = Some(amounts(500, 2));
        world.revisions.insert(world.set.revision.clone().expect("a revision"), world.set.template.clone());
        world.policy = parse("").expect("valid").into();
        let mut cluster = Self { world, restart: None, is_patient: true };
        (0..3).for_each(|ordinal| cluster.resize(ordinal, amounts(500, 2)));
        cluster
    }

    fn pod(&mut self, ordinal: u32) -> &mut PodFacts {
        self.world.pods.get_mut(&name(ordinal)).expect("a pod")
    }

    fn targeted(&mut self, target: &Target) -> &mut PodFacts {
        self.world.pods.values_mut().find(|pod| pod.object.uid == *target.uid()).expect("a pod")
    }

    fn resize(&mut self, ordinal: u32, to: Amounts) {
        self.pod(ordinal).container = Container::running("database".to_owned(), to);
    }

    fn container(&self, ordinal: u32) -> Container {
        self.world.pods[&name(ordinal)].container.clone()
    }

    fn edit_container(&mut self, ordinal: u32, edit: impl FnOnce(&mut Container)) {
        edit(&mut self.pod(ordinal).container);
    }

    fn specs(&self) -> [Amounts; 3] {
        [0, 1, 2].map(|ordinal| self.container(ordinal).spec)
    }

    fn deploy(&mut self, wanted: Amounts) {
        self.world.set.template.amounts = Some(wanted);
        self.world.set.revision = Some(format!("{wanted:?}"));
    }

    fn report_memory(&mut self, limit_mib: u64, sized_for_mib: u64, online: bool) {
        for ordinal in 0..3 {
            let health = self.world.health.entry(name(ordinal)).or_default();
            health.memory = Some(MemoryReport { limit_mib, sized_for_mib, online });
        }
    }

    fn report_cpu(&mut self, percentages: &[f64]) {
        for (ordinal, percent) in (0..).zip(percentages) {
            let facts = &mut self.world.health.entry(name(ordinal)).or_default().facts;
            facts.insert("cpu.usedPercent".to_owned(), Reading::rounded(*percent).expect("finite"));
        }
    }

    fn refuse(&mut self, to: Amounts, allows_new_pod: bool) {
        let refusal = ResizeRefusal { to, why: "no".to_owned(), allows_new_pod, is_due_again: false };
        let refusals = self.world.pods.values().map(|pod| (pod.object.uid.clone(), refusal.clone()));
        self.world.resizes_refused = refusals.collect();
    }

    fn condition(&mut self, kind: &str) -> Option<String> {
        record(&mut self.world).condition(kind).map(|condition| condition.message.clone())
    }

    /// Carries out the decisions after an hour of this state, up to the opening of a restart.
    fn settle(&mut self) {
        self.world.clock = self.world.clock.map(|now| now + 3600);
        self.restart = None;
        for _ in 0..50 {
            let mut tracker = Tracker::default();
            tracker.update(Timestamp::default(), &self.world);
            self.world.rules = tracker.update(Timestamp::from_millis(3_600_000), &self.world);
            let plan = plan_under(Limits::from(&*self.world.policy), &self.world);
            if let Some(Action::RecordResize { pod, resize }) = &plan.act {
                self.targeted(pod).resize = Resize::parse(&resize.annotation());
            } else if let Some(Action::MarkMemoryLowered { pod, lowered }) = &plan.act {
                self.targeted(pod).memory_lowered = *lowered;
            } else if let Some(Action::ResizePod { pod, container, resources }) = &plan.act {
                self.targeted(pod).container = Container::running(container.clone(), *resources);
            } else if let Some(Action::Correct(_, _, patch)) = &plan.act {
                let annotations = &patch["metadata"]["annotations"];
                let automation = &mut self.world.set.automation;
                if let Some(chosen) = annotations.get(CPU_BY_RULE) {
                    automation.cpu_by_rule = chosen.as_str().map(str::to_owned);
                }
                if let Some(at) = annotations.get(CPU_CHANGED_AT) {
                    automation.cpu_changed_at = at.as_str().and_then(parse_rfc3339);
                }
            } else if let Some(written) = rewritten(&plan) {
                if written.intent.as_ref().is_some_and(|intent| matches!(intent.kind, OperationKind::Restart { .. })) {
                    self.restart = plan.reasons.last().map(|reason| reason.fact.clone());
                    return;
                }
                *record(&mut self.world) = written.clone();
            } else if self.is_patient && plan.reasons.iter().any(|reason| reason.fact.contains("lower CPU limit waits"))
            {
                self.world.clock = self.world.clock.map(|now| now + self.world.policy.rollout.settle.as_secs());
            } else {
                return;
            }
        }
        panic!("the decisions do not settle");
    }

    #[track_caller]
    fn assert_restarts(&mut self, cause: &str) {
        self.settle();
        assert!(self.restart.as_ref().is_some_and(|fact| fact.contains(cause)), "{:?}", self.restart);
    }

    #[track_caller]
    fn assert_settles_at(&mut self, expected: Amounts) {
        self.settle();
        assert_eq!((self.specs(), &self.restart), ([expected; 3], &None));
    }
}

#[test]
fn cpu_of_the_template_reaches_running_pods_and_so_does_its_revert() {
    let mut cluster = Cluster::new();
    let first = cluster.world.set.revision.clone();
    cluster.deploy(amounts(1000, 2));
    let lacking = |cluster: &Cluster| cluster.world.lacking_resources(&cluster.world.pods[&name(0)]);
    assert_eq!(lacking(&cluster).as_deref(), Some("CPU request 500m to 1, CPU limit 1 to 2"));
    cluster.assert_settles_at(amounts(1000, 2));
    assert_eq!(lacking(&cluster), None);
    cluster.deploy(amounts(500, 2));
    cluster.world.set.revision = first;
    cluster.assert_settles_at(amounts(500, 2));
}

#[test]
fn lower_cpu_limit_goes_no_further_than_a_member_that_fails_with_it() {
    let mut cluster = Cluster::new();
    cluster.is_patient = false;
    cluster.deploy(amounts(2, 2));
    cluster.settle();
    let first_only = [amounts(2, 2), amounts(500, 2), amounts(500, 2)];
    assert_eq!(cluster.specs(), first_only);
    let report = cluster.world.pilots.remove(&name(0)).expect("a pilot");
    cluster.settle();
    assert_eq!(cluster.specs(), first_only);
    assert!(cluster.condition("ResizeBlocked").is_some_and(|why| why.contains("c-0 has the CPU limit of 4m")));
    cluster.world.pilots.insert(name(0), report);
    cluster.is_patient = true;
    cluster.assert_settles_at(amounts(2, 2));
}

#[test]
fn lower_cpu_limit_goes_no_further_than_a_member_that_it_throttles() {
    let mut cluster = Cluster::new();
    cluster.is_patient = false;
    cluster.deploy(amounts(2, 2));
    cluster.settle();
    let throttled = Bottleneck { cause: BottleneckCause::CpuLimit, message: String::new(), urgent: false };
    cluster.world.health.entry(name(0)).or_default().bottlenecks = vec![throttled];
    cluster.is_patient = true;
    cluster.settle();
    assert_eq!(cluster.specs(), [amounts(2, 2), amounts(500, 2), amounts(500, 2)]);
    assert!(cluster.condition("ResizeBlocked").is_some_and(|why| why.contains("is throttled by it")));
    cluster.deploy(amounts(500, 2));
    cluster.assert_settles_at(amounts(500, 2));
}

#[test]
fn rule_adds_cpu_while_its_lower_limit_is_held_back() {
    let mut cluster = Cluster::new();
    cluster.world.policy = parse("cpu: {max: 750m}, cooldowns: {cpu: 10m}").unwrap().into();
    cluster.report_cpu(&[95.0; 3]);
    cluster.assert_settles_at(amounts(750, 2));
    let throttled = Bottleneck { cause: BottleneckCause::CpuLimit, message: String::new(), urgent: false };
    cluster.world.health.entry(name(0)).or_default().bottlenecks = vec![throttled];
    cluster.report_cpu(&[10.0; 3]);
    cluster.settle();
    assert_eq!(cluster.specs(), [amounts(562, 2), amounts(750, 2), amounts(750, 2)]);
    cluster.report_cpu(&[95.0; 3]);
    cluster.assert_settles_at(amounts(750, 2));
}

#[test]
fn limit_that_the_template_removes_under_a_rules_choice_takes_a_restart() {
    let mut cluster = Cluster::new();
    cluster.world.policy = parse("cpu: {max: 750m}").unwrap().into();
    cluster.report_cpu(&[95.0; 3]);
    cluster.assert_settles_at(amounts(750, 2));
    cluster.deploy(Amounts { cpu: Amount { request: Some(500), limit: None }, ..amounts(500, 2) });
    cluster.assert_restarts("cannot remove a request or a limit");
}

#[test]
fn member_whose_resize_lacks_room_is_not_restarted_for_another_change() {
    let mut cluster = Cluster::new();
    cluster.deploy(amounts(200_000, 2));
    cluster.world.set.template.containers.insert("database".to_owned(), "another setting".to_owned());
    cluster.refuse(amounts(200_000, 2), false);
    cluster.assert_settles_at(amounts(500, 2));
    cluster.deploy(amounts(500, 2));
    cluster.assert_restarts("its pod template is outdated");
}

#[test]
fn amounts_from_an_autoscaler_stay_until_the_template_changes_them() {
    let mut cluster = Cluster::new();
    (0..3).for_each(|ordinal| cluster.resize(ordinal, amounts(700, 3)));
    cluster.assert_settles_at(amounts(700, 3));
    cluster.deploy(amounts(1000, 2));
    cluster.assert_settles_at(amounts(1000, 3));
    (0..3).for_each(|ordinal| cluster.resize(ordinal, amounts(800, 3)));
    cluster.assert_settles_at(amounts(800, 3));
}

#[test]
fn memory_changes_in_place_only_upwards_and_if_the_server_follows() {
    for (gib, online, cause) in
        [(4, true, None), (4, false, Some("at its start")), (1, true, Some("one member at a time"))]
    {
        let mut cluster = Cluster::new();
        cluster.report_memory(2048, 2048, online);
        cluster.deploy(amounts(500, gib));
        let Some(cause) = cause else {
            cluster.assert_settles_at(amounts(500, gib));
            continue;
        };
        cluster.assert_restarts(cause);
        assert_eq!(cluster.specs(), [amounts(500, 2); 3]);
        cluster.deploy(amounts(500, 2));
        cluster.assert_settles_at(amounts(500, 2));
    }
}

#[test]
fn old_kubelet_or_missing_permission_falls_back_to_a_restart() {
    let mut cluster = Cluster::new();
    cluster.deploy(amounts(1000, 2));
    cluster.refuse(amounts(1000, 2), true);
    cluster.assert_restarts("cannot change in place: no");

    let mut cluster = Cluster::new();
    (0..3).for_each(|ordinal| cluster.edit_container(ordinal, |container| container.status = None));
    cluster.deploy(amounts(1000, 2));
    cluster.assert_restarts("Kubernetes 1.33");
}

#[test]
fn quota_or_full_node_raises_a_condition_and_restarts_nothing() {
    let mut cluster = Cluster::new();
    cluster.deploy(amounts(1000, 2));
    cluster.refuse(amounts(1000, 2), false);
    cluster.assert_settles_at(amounts(500, 2));
    assert!(cluster.condition("ResizeBlocked").is_some());
    cluster.world.resizes_refused.clear();
    cluster.assert_settles_at(amounts(1000, 2));
    assert_eq!(cluster.condition("ResizeBlocked"), None);

    cluster.edit_container(1, |container| {
        container.status = Some(amounts(500, 2));
        container.obstacle = Some("Deferred".to_owned());
    });
    cluster.assert_settles_at(amounts(1000, 2));
    assert!(cluster.condition("ResizeBlocked").is_some_and(|why| why.contains("c-1") && why.contains("Deferred")));
    assert!(cluster.world.lacking_resources(&cluster.world.pods[&name(1)]).is_some());
}

/// Its kubelet keeps the first amounts, as one with the static CPU manager does.
fn refuse_in_place(container: &mut Container) {
    container.status = Some(amounts(500, 2));
    container.is_resizing = true;
    container.obstacle = Some("its kubelet reports Infeasible (static)".to_owned());
    container.needs_new_pod = true;
}

#[test]
fn resize_that_only_a_new_pod_can_get_falls_back_to_a_restart() {
    let mut cluster = Cluster::new();
    cluster.deploy(amounts(1000, 2));
    cluster.settle();
    (0..3).for_each(|ordinal| cluster.edit_container(ordinal, refuse_in_place));
    cluster.assert_restarts("Infeasible (static)");
    assert_eq!(cluster.condition("ResizeBlocked"), None);
}

#[test]
fn rule_restarts_nothing_on_a_node_that_cannot_resize() {
    let mut cluster = Cluster::new();
    cluster.world.set.automation.cpu_by_rule = Some("500m to 1".to_owned());
    cluster.settle();
    (0..3).for_each(|ordinal| cluster.edit_container(ordinal, refuse_in_place));
    cluster.assert_settles_at(amounts(1000, 2));
    assert!(cluster.condition("ResizeBlocked").is_some_and(|why| why.contains("remove `scale.cpu`")));
}

#[test]
fn server_under_a_lowered_limit_restarts_unless_the_limit_returns() {
    let mut cluster = Cluster::new();
    cluster.report_memory(1024, 2048, false);
    cluster.assert_restarts("memory limit was lowered");
    assert!(cluster.condition("MemoryLimitLowered").is_some());
    for (limit, is_raised) in [(1900, false), (4096, true)] {
        cluster.report_memory(limit, 2048, false);
        cluster.assert_settles_at(amounts(500, 2));
        assert_eq!(cluster.condition("MemoryLimitLowered"), None);
        assert_eq!(cluster.condition("MemoryLimitRaised").is_some(), is_raised);
    }
}

#[test]
fn server_restarts_once_the_template_has_the_limit_that_an_autoscaler_gave_it() {
    let mut cluster = Cluster::new();
    (0..3).for_each(|ordinal| cluster.resize(ordinal, amounts(500, 4)));
    cluster.report_memory(4096, 2048, false);
    cluster.deploy(amounts(1000, 2));
    cluster.assert_settles_at(amounts(1000, 4));
    cluster.deploy(amounts(1000, 4));
    cluster.assert_restarts("at its start");
}

#[test]
fn busiest_member_raises_the_cpu_of_all_up_to_the_bound_and_back() {
    let mut cluster = Cluster::new();
    // The cooldown outlasts a lower limit's way through the members, so that each hour has one step.
    cluster.world.policy = parse("cpu: {max: 1000m}, cooldowns: {cpu: 10m}").unwrap().into();
    // The others have not reported.
    cluster.report_cpu(&[95.0]);
    for cpu in [750, 1000, 1000] {
        cluster.assert_settles_at(amounts(cpu, 2));
    }
    assert_eq!(cluster.world.set.automation.cpu_by_rule.as_deref(), Some("500m to 1"));
    cluster.report_cpu(&[10.0]);
    cluster.assert_settles_at(amounts(1000, 2));
    cluster.report_cpu(&[10.0; 3]);
    for cpu in [750, 562, 500, 500] {
        cluster.assert_settles_at(amounts(cpu, 2));
    }
    assert!(cluster.world.set.automation.cpu_by_rule.is_none());
}

#[test]
fn refused_choice_of_a_rule_restarts_nothing_and_goes_no_further() {
    let mut cluster = Cluster::new();
    cluster.world.policy = parse("cpu: {max: '4'}").unwrap().into();
    cluster.report_cpu(&[95.0; 3]);
    cluster.refuse(amounts(750, 2), true);
    cluster.settle();
    cluster.assert_settles_at(amounts(500, 2));
    assert_eq!(cluster.world.set.automation.cpu_by_rule.as_deref(), Some("500m to 750m"));
    assert!(cluster.condition("ResizeBlocked").is_some());
    assert_eq!(cluster.world.lacking_resources(&cluster.world.pods[&name(0)]), None);
}

#[test]
fn larger_request_in_the_template_supersedes_a_rules_choice() {
    let mut cluster = Cluster::new();
    cluster.world.set.automation.cpu_by_rule = Some("500m to 1".to_owned());
    cluster.deploy(amounts(600, 2));
    cluster.assert_settles_at(amounts(1000, 2));
    cluster.deploy(amounts(1500, 2));
    cluster.assert_settles_at(amounts(1500, 2));
    assert!(cluster.world.set.automation.cpu_by_rule.is_none());
}

#[test]
fn cpu_settings_are_checked_and_survive_printing() {
    let rules = "rules: [{name: up, when: 'true', addCpu: {percent: 100, max: '2.5'}}, \
                 {name: down, when: 'false', removeCpu: {percent: 10}}]";
    let policy = parse(&format!("cpu: {{min: 250m, max: '2'}}, {rules}")).unwrap();
    assert_eq!(Policy::parse(&policy.to_yaml(), "p.yaml").unwrap().hash(), policy.hash());
    for (scale, fault) in [
        ("cpu: {min: 250m}", "spec.scale.cpu.max is missing"),
        ("cpu: {min: '2', max: '1'}", "lower min or raise max"),
        ("cpu: {max: 2Gi}", "CPU quantity"),
        ("rules: [{name: up, when: 'true', addCpu: {percent: 50}}]", "addCpu.max is missing"),
    ] {
        let faults = parse(scale).unwrap_err();
        assert!(faults.contains(fault), "{faults}");
    }
}
