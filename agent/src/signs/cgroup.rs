//! The CPU and memory of the database's container. Only a process inside it can read them.

use driver_core::Figure;
use driver_core::health::signs::{Sign, Source, Sources, counter, gauge};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};

const CPU: &str = "database_cpu_seconds";
const OWN_CPU: &str = "database_own_cpu_seconds";
const CPU_LIMIT: &str = "database_cpu_limit_cores";
const CPU_REQUEST: &str = "database_cpu_request_cores";
const PERIODS: &str = "database_cpu_periods";
const THROTTLED: &str = "database_cpu_throttled_periods";
const MEMORY: &str = "database_memory_bytes";
const MEMORY_LIMIT: &str = "database_memory_limit_bytes";

pub(crate) const SIGNS: Sources = &[
    (Sign::Cpu, Source::Rate(&[CPU])),
    (Sign::OwnCpu, Source::Rate(&[OWN_CPU])),
    (Sign::CpuRequest, Source::Sum(&[CPU_REQUEST])),
    (Sign::CpuLimit, Source::Sum(&[CPU_LIMIT])),
    (Sign::Throttled, Source::Ratio(THROTTLED, &[PERIODS])),
    (Sign::Memory, Source::Sum(&[MEMORY])),
    (Sign::MemoryLimit, Source::Sum(&[MEMORY_LIMIT])),
];

/// Version 1 of cgroups has a larger number for "no limit".
const LARGEST_LIMIT: f64 = 1e18;
/// The entries of `memory.stat` that the kernel cannot reclaim, in each version.
const UNRECLAIMABLE_V1: [&str; 2] = ["total_rss", "total_shmem"];
const UNRECLAIMABLE_V2: [&str; 5] = ["anon", "shmem", "kernel_stack", "pagetables", "slab_unreclaimable"];

/// One reading. A launcher outlives upgrades of its agent, so this JSON must stay compatible.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Usage {
    pub(crate) cpu_seconds: Option<f64>,
    /// The part that has served no client. The agent adds it up from the threads.
    #[serde(skip)]
    pub(crate) own_cpu_seconds: Option<f64>,
    cpu_limit: Option<f64>,
    /// The agent takes this from the pod, because a cgroup's weight does not tell it.
    #[serde(skip)]
    pub(crate) cpu_request: Option<f64>,
    periods: Option<f64>,
    throttled_periods: Option<f64>,
    memory: Option<f64>,
    pub(crate) memory_limit: Option<f64>,
    /// The limit when the launcher last started the database.
    pub(crate) memory_limit_at_start: Option<u64>,
    /// The processes that the kernel has killed for lack of memory.
    pub(crate) oom_kills: Option<f64>,
    /// It changes with the CPU request.
    pub(crate) cpu_weight: Option<f64>,
}

impl Usage {
    /// The usage of this process's cgroup.
    pub(crate) fn of_own_container() -> Self {
        let groups = own_groups();
        Self::parse(|file| read(&groups, file.split('.').next()?, file))
    }

    /// Reads the files of either version.
    fn parse(read: impl Fn(&str) -> Option<String>) -> Self {
        let number = |file: &str, word: usize| read(file)?.split_whitespace().nth(word)?.parse::<f64>().ok();
        let cpu = read("cpu.stat").unwrap_or_default();
        let memory = read("memory.stat").unwrap_or_default();
        let quota = number("cpu.max", 0).or_else(|| number("cpu.cfs_quota_us", 0)).filter(|quota| *quota > 0.0);
        let period = number("cpu.max", 1).or_else(|| number("cpu.cfs_period_us", 0));
        let memory_limit = number("memory.max", 0).or_else(|| number("memory.limit_in_bytes", 0));
        Self {
            cpu_seconds: match sum(&cpu, &["usage_usec"]) {
                Some(micros) => Some(micros / 1e6),
                None => number("cpuacct.usage", 0).map(|nanos| nanos / 1e9),
            },
            cpu_limit: quota.zip(period).map(|(quota, period)| quota / period),
            own_cpu_seconds: None,
            cpu_request: None,
            periods: sum(&cpu, &["nr_periods"]),
            throttled_periods: sum(&cpu, &["nr_throttled"]),
            memory: sum(&memory, &UNRECLAIMABLE_V1).or_else(|| sum(&memory, &UNRECLAIMABLE_V2)),
            memory_limit: memory_limit.filter(|limit| *limit < LARGEST_LIMIT),
            memory_limit_at_start: None,
            oom_kills: ["memory.events", "memory.oom_control"].iter().find_map(|file| sum(&read(file)?, &["oom_kill"])),
            cpu_weight: number("cpu.weight", 0).or_else(|| number("cpu.shares", 0)),
        }
    }

    pub(crate) fn has_cpu(&self) -> bool {
        self.cpu_seconds.is_some()
    }

    pub(crate) fn figures(&self) -> Vec<Figure> {
        let figures = [
            self.cpu_seconds.map(|value| counter(CPU, "The CPU time of the database's container.", value)),
            self.own_cpu_seconds.map(|value| counter(OWN_CPU, "The CPU time that has served no client.", value)),
            self.cpu_limit.map(|value| gauge(CPU_LIMIT, "The CPU limit of the database's container.", value)),
            self.cpu_request.map(|value| gauge(CPU_REQUEST, "The CPU request of the database's container.", value)),
            self.periods.map(|value| counter(PERIODS, "Scheduling periods under the CPU limit.", value)),
            self.throttled_periods.map(|value| counter(THROTTLED, "Periods that reached the CPU limit.", value)),
            self.memory.map(|value| gauge(MEMORY, "The container's memory, without the page cache.", value)),
            self.memory_limit.map(|value| gauge(MEMORY_LIMIT, "The memory limit of the database's container.", value)),
        ];
        figures.into_iter().flatten().collect()
    }
}

/// The processes whose CPU time [`Usage`] has.
pub(super) fn processes() -> Vec<u32> {
    let list = read(&own_groups(), "cpuacct", "cgroup.procs").unwrap_or_default();
    list.lines().filter_map(|pid| pid.parse().ok()).collect()
}

/// This process's cgroups. One that it shares with a process outside its pod is no container, and is left out.
fn own_groups() -> Vec<String> {
    let own = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let parent = fs::read_to_string(format!("/proc/{}/cgroup", ancestor_outside_pod())).unwrap_or_default();
    own.lines().filter(|line| !parent.lines().any(|shared| shared == *line)).map(str::to_owned).collect()
}

fn read(groups: &[String], controller: &str, file: &str) -> Option<String> {
    groups.iter().find_map(|group| fs::read_to_string(directory(group, controller)?.join(file)).ok())
}

/// The nearest ancestor that is no wrapper such as `tini`. The kubelet gives a wrapper the pod's variables. 0 if there is none.
fn ancestor_outside_pod() -> u32 {
    let mut pid = std::os::unix::process::parent_id();
    let Ok(uid) = std::env::var("POD_UID") else { return pid };
    let variable = format!("POD_UID={uid}");
    let is_in_pod = |pid: u32| {
        let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes())
    };
    while is_in_pod(pid) {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        pid = status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok()).unwrap_or(0);
    }
    pid
}

/// The directory of a line of `/proc/self/cgroup`, if it may have this controller.
fn directory(group: &str, controller: &str) -> Option<PathBuf> {
    let (_, rest) = group.split_once(':')?;
    let (controllers, path) = rest.split_once(':')?;
    let mut mount = Path::new("/sys/fs/cgroup").to_owned();
    if !controllers.is_empty() {
        mount.push(controllers.split(',').find(|name| *name == controller)?);
    }
    // Without a cgroup namespace, the line has the node's path, and the container's own directory is mounted.
    let nested = mount.join(path.trim_start_matches('/'));
    Some(if nested.is_dir() { nested } else { mount })
}

fn sum(statistics: &str, entries: &[&str]) -> Option<f64> {
    let pairs = statistics.lines().filter_map(|line| line.split_once(' '));
    let values = pairs.filter(|(name, _)| entries.contains(name)).filter_map(|(_, value)| value.parse::<f64>().ok());
    values.reduce(|sum, value| sum + value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage(files: &[(&str, &str)]) -> Usage {
        Usage::parse(|wanted| files.iter().find(|(name, _)| *name == wanted).map(|(_, text)| (*text).to_owned()))
    }

    #[test]
    fn both_versions_give_the_same_usage() {
        let v1 = usage(&[
            ("cpu.stat", "nr_periods 10\nnr_throttled 4\n"),
            ("cpuacct.usage", "2000000000\n"),
            ("cpu.cfs_quota_us", "50000\n"),
            ("cpu.cfs_period_us", "100000\n"),
            ("memory.stat", "shmem 20\ntotal_cache 900\ntotal_rss 100\ntotal_shmem 20\n"),
            ("memory.limit_in_bytes", "1024\n"),
            ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n"),
        ]);
        let v2 = usage(&[
            ("cpu.stat", "usage_usec 2000000\nnr_periods 10\nnr_throttled 4\n"),
            ("cpu.max", "50000 100000\n"),
            ("memory.stat", "anon 100\nfile 900\nshmem 20\n"),
            ("memory.max", "1024\n"),
            ("memory.events", "oom 3\noom_kill 2\n"),
        ]);
        assert_eq!(v1, v2);
        let values: Vec<f64> = v1.figures().iter().map(|figure| figure.parts[0].1).collect();
        assert_eq!(values, [2.0, 0.5, 10.0, 4.0, 120.0, 1024.0]);
    }

    #[test]
    fn missing_limits_are_not_reported() {
        let v1 =
            [("cpu.cfs_quota_us", "-1"), ("cpu.cfs_period_us", "1"), ("memory.limit_in_bytes", "9223372036854771712")];
        assert_eq!(usage(&v1), Usage::default());
        assert_eq!(usage(&[("cpu.max", "max 100000"), ("memory.max", "max")]), Usage::default());
    }
}
