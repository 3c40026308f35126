//! Each pod of a sandbox as a machine with its own disk and power supply.

use super::namespace::{BootId, Namespace};
use super::{Disk, DiskError, Sickness};
use crate::sandbox::engine::Sandbox;
use crate::sandbox::layout::Layout;
use crate::sandbox::manifests::CLAIM;
use crate::sandbox::process_tree::{self, Frozen};
use std::collections::BTreeMap;

/// The machines of one sandbox.
pub(crate) struct Machines {
    /// By the names of their pods.
    disks: BTreeMap<String, Disk>,
    /// All pods share it, but a launcher reads it only when it starts.
    boot: BootId,
}

/// Machines without power. Their processes are suspended, so their peers get no reset, as after a real power cut.
pub(crate) struct Outage {
    pods: Vec<String>,
    processes: Frozen,
}

impl Outage {
    /// Kills the processes now, so that their peers notice without a timeout.
    pub(crate) fn reset_connections(&mut self) {
        self.processes.kill();
    }
}

impl Drop for Outage {
    fn drop(&mut self) {
        self.processes.kill();
    }
}

impl Machines {
    /// Creates the volumes of a StatefulSet's first pods, before the sandbox starts.
    pub(crate) fn create(namespace: Namespace, layout: &Layout, set: &str, pods: usize) -> Result<Self, DiskError> {
        let mut disks = BTreeMap::new();
        for ordinal in 0..pods {
            let pod = format!("{set}-{ordinal}");
            let disk = Disk::create(layout, &format!("{CLAIM}-{pod}"))?;
            disks.insert(pod, disk);
        }
        Ok(Self { disks, boot: BootId::mount(namespace, &layout.root().join("boot-id"))? })
    }

    /// Keeps a pod's disk sick until `meanwhile` has ended. The repair of a failing disk restarts the machine.
    pub(crate) async fn while_sick<T>(
        &self,
        sandbox: &Sandbox,
        pod: &str,
        sickness: Sickness,
        meanwhile: impl Future<Output = T>,
    ) -> Result<T, DiskError> {
        let mut sick = self.disk(pod)?.sicken(sickness)?;
        let result = meanwhile.await;
        sick.lift()?;
        if sickness == Sickness::Failing {
            self.power_on(sandbox, suspend(sandbox, &[pod.to_owned()])).await?;
        }
        Ok(result)
    }

    /// Stops every process of these pods at once, and drops their unflushed writes.
    pub(crate) fn power_off(&self, sandbox: &Sandbox, pods: &[String]) -> Result<Outage, DiskError> {
        let outage = suspend(sandbox, pods);
        for pod in pods {
            self.disk(pod)?.open()?.shut_down()?;
        }
        Ok(outage)
    }

    /// Mounts the disks again, and lets the kubelet start the containers.
    pub(crate) async fn power_on(&self, sandbox: &Sandbox, mut outage: Outage) -> Result<(), DiskError> {
        outage.reset_connections();
        for pod in &outage.pods {
            // A container may have been starting during the cut.
            self.disk(pod)?.remount(|| process_tree::kill(containers(sandbox, pod))).await?;
        }
        self.boot.renew()?;
        for pod in &outage.pods {
            sandbox.release_pod(pod);
        }
        Ok(())
    }

    /// Turns the volumes of a stopped sandbox into plain directories.
    pub(crate) async fn keep_files(self) -> Result<(), DiskError> {
        for disk in self.disks.into_values() {
            disk.into_directory().await?;
        }
        Ok(())
    }

    fn disk(&self, pod: &str) -> Result<&Disk, DiskError> {
        self.disks.get(pod).ok_or_else(|| DiskError::NoDisk(pod.to_owned()))
    }
}

fn suspend(sandbox: &Sandbox, pods: &[String]) -> Outage {
    for pod in pods {
        sandbox.hold_pod(pod);
    }
    let processes = Frozen::new(pods.iter().flat_map(|pod| containers(sandbox, pod)));
    Outage { pods: pods.to_vec(), processes }
}

fn containers(sandbox: &Sandbox, pod: &str) -> Vec<u32> {
    sandbox.pod(pod).into_iter().flat_map(|pod| pod.processes.into_values()).collect()
}
