//! The part of the container's CPU that another member could take.
//!
//! Nothing is learned, and CPU counts unless it is known to serve no client. So neither a restart nor a change of load can hide any.

use super::history::push;
use driver_core::health::signs::Sign;
use driver_core::health::threads::{OwnThreads, Thread};
use protocol::traffic::Traffic;
use std::collections::{HashMap, VecDeque};

/// Far more CPU than a request takes outside the time that the server measures, in seconds.
const MOST_OVERHEAD: f64 = 0.01;
/// Far more cores than a request keeps busy while it runs, on all members together.
const MOST_CORES: f64 = 10.0;
/// A minute of samples. The servers count requests less often than the CPU is read.
const CEILINGS: usize = 12;

/// Adds up the CPU time of the threads that work for no client.
#[derive(Default)]
pub(crate) struct OwnClock {
    seconds: f64,
    /// Each thread's time at the last reading.
    last: Option<HashMap<u32, f64>>,
}

impl OwnClock {
    /// The total after this reading. What a thread has used just before its end is missed, and so counts as the clients'.
    pub(crate) fn add(&mut self, threads: &[Thread], own: &OwnThreads) -> Option<f64> {
        let own = own.among(threads).filter(|own| !own.is_empty())?;
        let times = threads.iter().map(|thread| (thread.id, thread.seconds)).collect();
        if let Some(last) = self.last.replace(times) {
            for thread in own {
                let before = last.get(&thread.id).copied().unwrap_or_default();
                self.seconds += (thread.seconds - before).max(0.0);
            }
        }
        Some(self.seconds)
    }
}

/// The recent limits of what the clients' requests can have cost.
#[derive(Default)]
pub(crate) struct SharedCpu {
    ceilings: VecDeque<f64>,
}

impl SharedCpu {
    /// The shared cores in a new sample. `traffic` is that of all members, if the database reports it.
    pub(crate) fn measure(&mut self, signs: &[(Sign, f64)], traffic: Option<&[Traffic]>) -> Option<f64> {
        let sign = |wanted: Sign| signs.iter().find(|(sign, _)| *sign == wanted).map(|(_, value)| *value);
        push(&mut self.ceilings, traffic.map_or(f64::INFINITY, |traffic| ceiling(&sign, traffic)), CEILINGS);
        let ceiling = self.ceilings.iter().copied().fold(0.0, f64::max);
        let own = sign(Sign::OwnCpu).unwrap_or_default();
        Some((sign(Sign::Cpu)? - own).clamp(0.0, ceiling))
    }
}

/// A server whose threads work for everyone shows its idle use only by having next to no requests. Any member may work for a
/// request that another one counts.
fn ceiling(sign: &dyn Fn(Sign) -> Option<f64>, traffic: &[Traffic]) -> f64 {
    let cost = |per_second: u32, micros: u32| {
        // The rates are rounded, so a rare request shows only in the latency.
        let seconds = (f64::from(per_second) + 0.5) * f64::from(micros) / 1e6;
        f64::from(per_second) * MOST_OVERHEAD + seconds * MOST_CORES
    };
    let of_member =
        |it: &Traffic| cost(it.reads_per_second, it.read_micros) + cost(it.writes_per_second, it.write_micros);
    let of_other_sites = sign(Sign::ReplicaRequests).unwrap_or_default() * MOST_OVERHEAD;
    let unfinished = sign(Sign::Running).unwrap_or_default() * MOST_CORES;
    traffic.iter().map(of_member).sum::<f64>() + of_other_sites + unfinished
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUSY: (Sign, f64) = (Sign::Cpu, 0.5);

    fn first(signs: &[(Sign, f64)], traffic: &[Traffic]) -> Option<f64> {
        SharedCpu::default().measure(signs, Some(traffic))
    }

    #[test]
    fn only_the_growth_of_own_threads_counts_as_own() {
        let own = OwnThreads::Listed([1, 3].into());
        let mut clock = OwnClock::default();
        let mut read = |times: &[(u32, f64)]| {
            let thread = |&(id, seconds): &(u32, f64)| Thread { id, name: String::new(), is_pilot: id == 9, seconds };
            clock.add(&times.iter().map(thread).collect::<Vec<_>>(), &own)
        };
        assert_eq!(read(&[(1, 500.0), (2, 900.0), (9, 5.0)]), Some(0.0));
        assert_eq!(read(&[(1, 501.0), (2, 990.0), (3, 2.0), (9, 5.5)]), Some(3.5));
        assert_eq!(read(&[]), None);
        assert_eq!(read(&[(1, 502.0), (2, 999.0)]), Some(4.5));
    }

    #[test]
    fn all_cpu_is_shared_unless_some_is_known_to_be_own() {
        let shared = |signs: &[(Sign, f64)]| SharedCpu::default().measure(signs, None);
        assert_eq!(shared(&[BUSY]), Some(0.5));
        assert_eq!(shared(&[BUSY, (Sign::OwnCpu, 0.375)]), Some(0.125));
        assert_eq!(shared(&[BUSY, (Sign::OwnCpu, 0.51)]), Some(0.0));
        assert_eq!(shared(&[]), None);
    }

    #[test]
    fn cluster_without_requests_shares_no_cpu() {
        assert_eq!(first(&[BUSY], &[Traffic::default(); 3]), Some(0.0));
        let trickle = Traffic { reads_per_second: 1, read_micros: 1000, ..Traffic::default() };
        assert!(first(&[BUSY], &[trickle]) < Some(0.03));
    }

    #[test]
    fn rare_unfinished_and_remote_requests_hide_no_cpu() {
        let idle = Traffic::default();
        let rare = Traffic { read_micros: 3_000_000, ..idle };
        assert_eq!(first(&[BUSY], &[idle, rare]), Some(0.5));
        assert_eq!(first(&[BUSY, (Sign::Running, 1.0)], &[idle]), Some(0.5));
        assert_eq!(first(&[BUSY, (Sign::ReplicaRequests, 500.0)], &[idle]), Some(0.5));
    }

    #[test]
    fn cpu_stays_shared_for_a_minute_after_the_last_request() {
        let mut cpu = SharedCpu::default();
        cpu.measure(&[BUSY, (Sign::Running, 1.0)], Some(&[]));
        let later: Vec<_> = (0..CEILINGS).map(|_| cpu.measure(&[BUSY], Some(&[]))).collect();
        assert_eq!(later[CEILINGS - 2..], [Some(0.5), Some(0.0)]);
    }
}
