//! The sections of a policy: what each setting means, what it may be, and why it is what it is.

use crate::policy::automation::ScaleRule;
use crate::policy::rollout_unit::RolloutUnit;
use crate::policy::scaling::{Cooldowns, Cpu, Period, Target, Volumes};
use crate::policy::schedule::Zone;
use crate::policy::setting::{Bounds, Decimal, Field, Kind, Section, Setting, section};
use protocol::launcher::Care;
use std::time::Duration;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

const fn minutes(minutes: u64) -> Duration {
    Duration::from_secs(minutes * 60)
}

const fn hours(hours: u64) -> Duration {
    minutes(hours * 60)
}

/// Bounds of [`Gossip::interval`]. Below the least, nine pilots exchange more than 180 packets a second each.
pub const GOSSIP_INTERVAL: Bounds<Duration> = Bounds { min: ms(100), default: ms(500), max: s(5) };
/// Bounds of [`Gossip::phi`]. Below the least, a collection pause of a pilot's neighbour looks like a death.
pub const GOSSIP_PHI: Bounds<Decimal> =
    Bounds { min: Decimal::whole(5), default: Decimal::whole(10), max: Decimal::whole(30) };
/// Bounds of [`Gossip::prior_interval`].
pub const GOSSIP_PRIOR_INTERVAL: Bounds<Duration> = Bounds { min: ms(100), default: s(1), max: s(10) };
/// Bounds of [`Gossip::window`]. At the most, a thousand peers cost 8 MB.
pub const GOSSIP_WINDOW: Bounds<u32> = Bounds { min: 20, default: 200, max: 1_000 };
/// Bounds of [`Gossip::max_interval`].
pub const GOSSIP_MAX_INTERVAL: Bounds<Duration> = Bounds { min: ms(200), default: s(2), max: s(20) };
/// Bounds of [`Gossip::dead_grace`]. Beyond the most, rolling restarts of a large mesh fill the digest with the dead.
pub const GOSSIP_DEAD_GRACE: Bounds<Duration> = Bounds { min: minutes(1), default: minutes(15), max: hours(1) };

section! {
    /// Gossip and failure detection between pilots. This is separate from the database's own gossip, and never causes a destructive action by itself.
    Gossip at "spec.gossip" in (p => p.gossip), with {}

    /// How often a pilot exchanges a heartbeat with the coordinator and, unless the cluster is idle, its state with three others.
    ///
    /// Raising it slows failure detection and reduces network and CPU use, both in proportion.
    ///
    /// Source: measured with chitchat 0.13. At 500ms and phi 10, gossip alone detects a killed pilot within 2.5–5.5s, in meshes of 3 to 200.
    "interval" interval: Duration = GOSSIP_INTERVAL,

    /// The failure detector's threshold: a pilot counts as down after this many intervals without gossip, or half as many if it also leaves direct probes unanswered.
    ///
    /// Raising it slows failure detection in proportion. Lowering it makes short pauses look like failures. Cassandra's `phi_convict_threshold` uses another scale: its 8 is about 18 here.
    ///
    /// Source: measured. At 10, gossip alone had no false positive in five minutes with up to 70 % packet loss, and none from stalls of 2s.
    "phi" phi: Decimal = GOSSIP_PHI,

    /// The heartbeat interval assumed for a newly seen pilot. It has the weight of five measured intervals.
    ///
    /// Raising it slows failure detection for pilots that have just started. It must be at least `interval`, or a new pilot could count as down before its second heartbeat.
    ///
    /// Source: measured. At 1s, the failure of a pilot started about eight seconds earlier is detected in 3.2–6.5s; with chitchat's default of 5s it takes 11–19s.
    "priorInterval" prior_interval: Duration = GOSSIP_PRIOR_INTERVAL,

    /// How many heartbeat intervals are kept per peer to compute the mean.
    ///
    /// Raising it uses eight more bytes per interval and peer, and makes the mean adapt more slowly to network changes.
    ///
    /// Source: calculated. 200 intervals are 100s of history and take 1.6 MB for a thousand peers; chitchat's default of 1,000 takes 8 MB.
    "window" window: Count = GOSSIP_WINDOW,

    /// Heartbeat intervals longer than this are left out of the mean.
    ///
    /// Raising it above the failure detection time lets a partitioned minority see unreachable pilots as live, and so a quorum, for up to a minute. Lowering it below two intervals leaves too few samples on a lossy network.
    ///
    /// Source: measured with 50 pilots partitioned into 5 and 45. The minority sees a quorum for 53s with 10s, and for 6s with 2s. Four intervals is a good value.
    "maxInterval" max_interval: Duration = GOSSIP_MAX_INTERVAL,

    /// How long a dead pilot process is remembered. After half of this time it is no longer included in gossip.
    ///
    /// Raising it makes gossip messages larger: each pilot restart adds an entry to every digest for half of this time.
    ///
    /// Source: Quickwit, which also uses chitchat, reached the datagram size limit at 500 entries and lowered this from 2h to 15m.
    "deadGrace" dead_grace: Duration = GOSSIP_DEAD_GRACE,
}

/// Bounds of [`Election::lease`]. Kubernetes keeps it in whole seconds.
pub const ELECTION_LEASE: Bounds<Duration> = Bounds { min: s(2), default: s(10), max: s(60) };
/// Bounds of [`Election::renew_every`].
pub const ELECTION_RENEW_EVERY: Bounds<Duration> = Bounds { min: ms(200), default: s(2), max: s(20) };
/// Bounds of [`Election::step`].
pub const ELECTION_STEP: Bounds<Duration> = Bounds { min: ms(100), default: s(1), max: s(15) };
/// Bounds of [`Election::margin`].
pub const ELECTION_MARGIN: Bounds<Duration> = Bounds { min: ms(100), default: s(1), max: s(10) };

section! {
    /// Election of the mesh coordinator through a Kubernetes Lease.
    Election at "spec.election" in (p => p.election), with {}

    /// How long the coordinator's Lease is valid, in whole seconds. The holder counts from when it sent the last acknowledged renewal, the others from when they saw it.
    ///
    /// Raising it tolerates longer API server outages, but delays a takeover if no majority of pilots can confirm that the coordinator is down. After an early takeover, destructive steps also wait for one Lease duration.
    ///
    /// Source: with client-go's default of 15s, a takeover after a kill takes 16–20s (measured). 10s leaves room for four renewals.
    "lease" lease: Duration = ELECTION_LEASE,

    /// How often the coordinator renews its Lease.
    ///
    /// Raising it means that fewer renewals may fail before the Lease is lost, and saves API requests: 2s makes 30 a minute, whatever the size of the mesh.
    ///
    /// Source: client-go's retry period is 2s. The operators that were measured for comparison also renew 30 times a minute.
    "renewEvery" renew_every: Duration = ELECTION_RENEW_EVERY,

    /// The delay between candidates in an election: the candidate of rank k waits k steps before it tries to take the Lease.
    ///
    /// Raising it delays a takeover if the first candidates cannot take the Lease. Lowering it below the API's latency makes candidates collide, which only wastes requests: the Lease is taken by compare-and-set.
    ///
    /// Source: a change reaches nine pilots in 0.4–1.4s at a gossip interval of 1s (measured), and in half that time at 500ms.
    "step" step: Duration = ELECTION_STEP,

    /// How long before its Lease expires the coordinator stops acting.
    ///
    /// Raising it shortens the usable part of the Lease. The margin covers clock drift between nodes during one Lease, and a write in flight. Writes that still arrive late are fenced by their epoch.
    ///
    /// Source: client-go steps down 5s before its 15s Lease expires. Clocks that drift by 1 % differ by 0.1s after 10s; the rest is for the write in flight.
    "margin" margin: Duration = ELECTION_MARGIN,
}

/// Bounds of [`Restart::stop_timeout`].
pub const RESTART_STOP_TIMEOUT: Bounds<Duration> = Bounds { min: s(1), default: s(60), max: hours(1) };
/// Bounds of [`Restart::time_to_drain`].
pub const RESTART_TIME_TO_DRAIN: Bounds<Duration> = Bounds { min: s(1), default: s(30), max: minutes(10) };
/// Bounds of [`Restart::transaction_timeout`]. At the most, a switchover still ends before its pilot cancels it.
pub const TRANSACTION_TIMEOUT: Bounds<Duration> = Bounds { min: s(0), default: s(5), max: s(10) };

section! {
    /// How a pilot restarts and stops its own database. This needs neither the coordinator nor the Kubernetes API.
    Restart at "spec.restart" in (p => p.restart), with { backoff: Backoff, crash_loop: CrashLoop }

    /// How long the database may take to stop before it is killed.
    ///
    /// Raising it delays the restart of a hung database. Lowering it may kill one that is still flushing. When a pod is deleted, its termination grace period applies if that is shorter.
    ///
    /// Source: Cassandra exits 3s after SIGTERM with little data (measured). Twenty times that allows for a full memtable on a slow disk.
    "stopTimeout" stop_timeout: Duration = RESTART_STOP_TIMEOUT,

    /// How much of a terminating pod's grace period is reserved for draining and stopping the database. If the coordinator has not ordered a decommission by then, the database drains and stops.
    ///
    /// Raising it leaves less time for the coordinator to order a decommission. At most half of the grace period is reserved, so with Kubernetes' default of 30s a pod can wait at least 15s for that command.
    ///
    /// Source: with little data, draining takes 3–5s and stopping 3s (measured). The default is more than three times that.
    "timeToDrain" time_to_drain: Duration = RESTART_TIME_TO_DRAIN,

    /// A transaction that takes less than this finishes before a switchover or restart of PostgreSQL or MySQL. Longer ones are logged and rolled back.
    ///
    /// Raising it lets one slow transaction pause all other writes for longer.
    ///
    /// Source: a choice. Common pools wait 30s for a connection.
    "transactionTimeout" transaction_timeout: Duration = TRANSACTION_TIMEOUT,
}

/// What the launcher is told, and keeps on its disk for when the agent is away.
impl From<&Restart> for Care {
    fn from(restart: &Restart) -> Self {
        Self {
            backoff_from: restart.backoff.from.into(),
            backoff_to: restart.backoff.to.into(),
            crash_exits: restart.crash_loop.exits,
            crash_within: restart.crash_loop.within.into(),
            stop_timeout: restart.stop_timeout.into(),
            time_to_drain: restart.time_to_drain.into(),
        }
    }
}

/// Bounds of [`Backoff::from`].
pub const BACKOFF_FROM: Bounds<Duration> = Bounds { min: ms(100), default: s(1), max: minutes(1) };
/// Bounds of [`Backoff::to`].
pub const BACKOFF_TO: Bounds<Duration> = Bounds { min: s(1), default: minutes(5), max: hours(1) };

section! {
    /// The back-off before a crashed database is restarted. It doubles with each crash, and is reset once the database has served for 30s or run for longer than `crashLoop.within`, after a power cut, and when its volume recovers or grows.
    Backoff at "spec.restart.backoff" in (p => p.restart.backoff), with {}

    /// The back-off after the first crash.
    ///
    /// Raising it lengthens the downtime after a single crash.
    ///
    /// Source: short compared with the 10–18s that Cassandra takes to start (measured), and long enough for its ports to be released.
    "from" from: Duration = BACKOFF_FROM,

    /// The maximum back-off.
    ///
    /// Raising it delays recovery once the cause of the crashes is fixed. Lowering it uses more CPU and log space until then.
    ///
    /// Source: the kubelet's maximum back-off in CrashLoopBackOff is 5m.
    "to" to: Duration = BACKOFF_TO,
}

impl Backoff {
    /// The pause after so many crashes in a row; none after none.
    pub fn pause(&self, crashes: u32) -> Duration {
        match crashes.checked_sub(1) {
            None => Duration::ZERO,
            Some(doublings) => self.from.saturating_mul(2_u32.checked_pow(doublings).unwrap_or(u32::MAX)).min(self.to),
        }
    }
}

/// Bounds of [`CrashLoop::exits`].
pub const CRASH_LOOP_EXITS: Bounds<u32> = Bounds { min: 2, default: 5, max: 50 };
/// Bounds of [`CrashLoop::within`].
pub const CRASH_LOOP_WITHIN: Bounds<Duration> = Bounds { min: s(10), default: minutes(10), max: hours(24) };

section! {
    /// When repeated crashes are reported as a crash loop. The pilot keeps restarting the database and never changes its volume.
    CrashLoop at "spec.restart.crashLoop" in (p => p.restart.crash_loop), with {}

    /// The number of unexpected exits within `within` that counts as a crash loop.
    ///
    /// Raising it delays the report. Lowering it reports brief problems as crash loops.
    ///
    /// Source: five crashes take 15s of back-off and five starts of 10–31s each (measured), so a crash loop is reported in under three minutes.
    "exits" exits: Count = CRASH_LOOP_EXITS,

    /// The period in which exits are counted. Running for longer than this also resets the back-off.
    ///
    /// Raising it may report unrelated crashes as a crash loop.
    ///
    /// Source: the kubelet resets a container's back-off after it has run for 10m.
    "within" within: Duration = CRASH_LOOP_WITHIN,
}

/// Bounds of [`Scale::cooldown`].
pub const SCALE_COOLDOWN: Bounds<Duration> = Bounds { min: s(10), default: minutes(30), max: hours(7 * 24) };
/// Bounds of [`Scale::settle`].
pub const SCALE_SETTLE: Bounds<Duration> = Bounds { min: s(0), default: s(5), max: hours(1) };
const DRAIN_TIMEOUT: Bounds<Duration> = Bounds { min: s(0), default: s(30), max: hours(2) };

section! {
    /// How far and how quickly the number of members may change.
    Scale at "spec.scale" in (p => p.scale), with {
        bounds: ScaleBounds,
        target: Target,
        cpu: Cpu,
        volumes: Volumes,
        cooldowns: Cooldowns,
        schedule: Vec<Period>,
        rules: Vec<ScaleRule>,
    }

    /// How long the coordinator waits after an operation, or after it takes over, before the next join or decommission. Members return from a restore or recovery without it.
    ///
    /// Raising it slows down adding several members, including when a cluster is created. Lowering it starts the next operation while caches, hints and clients are still adapting to the previous one.
    ///
    /// Source: all members must see each other up before an operation ends and again before the next starts, and Cassandra waits 30s (`ring_delay_ms`) within each. Five seconds add five rounds of Cassandra gossip.
    "settle" settle: Duration = SCALE_SETTLE,

    /// How long rules wait after the last operation and its cleanup before they scale, and after the last expansion before they grow volumes. A new coordinator starts the first of these waits over. `scale.cooldowns` sets them separately.
    ///
    /// Raising it makes rules follow a growing load more slowly. Lowering it lets them act before the last change shows in the facts.
    ///
    /// Source: a cautious choice, not a measurement. Compactions after a join raise disk use and latency for a while.
    "cooldown" cooldown: Duration = SCALE_COOLDOWN,

    /// How long a replica that is scaled in waits for running transactions, and for connections that are in steady use.
    ///
    /// Raising it above the lifetime of your pool's connections lets a scale-in close none that is in use. Other operations wait meanwhile.
    ///
    /// Source: the default termination grace period of a pod.
    "drainTimeout" drain_timeout: Duration = DRAIN_TIMEOUT,

    /// The time zone of `scale.schedule` and `scale.target.learn`, and of the facts `time.hour` and `time.weekday`.
    "timeZone" time_zone: Text[Zone],
}

/// Bounds of [`ScaleBounds::min`].
pub const SCALE_MIN: Bounds<u32> = Bounds { min: 1, default: 1, max: 1_000 };
/// Bounds of [`ScaleBounds::max`].
pub const SCALE_MAX: Bounds<u32> = Bounds { min: 1, default: 50, max: 1_000 };

section! {
    /// The allowed range of the replica count. A StatefulSet scaled below `min` keeps all its members, and one scaled above `max` is limited to `max`. Both set the `SizeRefused` condition.
    ScaleBounds at "spec.scale.bounds" in (p => p.scale.bounds), with {}

    /// The minimum number of members.
    ///
    /// Raising it limits scaling in. Whatever the value, the cluster is never scaled in below its highest replication factor. If you leave it out, a cluster of three or more members does not fall below three, and rules keep [the requested size](autoscaling.md#sizes). Write `1` or `2` to allow that.
    ///
    /// Source: one allows a single-member test cluster. It takes three to keep the quorum when a member fails.
    "min" min: Count = SCALE_MIN,

    /// The maximum number of members.
    ///
    /// Raising it weakens the protection against a typo or a runaway autoscaler. Keep it close to the size that you need.
    ///
    /// Source: a safeguard, not a technical limit. Gossip was measured with up to 200 pilots, and calculated for 1,000.
    "max" max: Count = SCALE_MAX,
}

/// Bounds of [`Rollout::max_unavailable`].
pub const ROLLOUT_MAX_UNAVAILABLE: Bounds<u32> = Bounds { min: 1, default: 1, max: 10 };
/// Bounds of [`Rollout::settle`].
pub const ROLLOUT_SETTLE: Bounds<Duration> = Bounds { min: s(0), default: s(30), max: hours(1) };
/// Bounds of [`Rollout::stop_after`].
pub const ROLLOUT_STOP_AFTER: Bounds<u32> = Bounds { min: 1, default: 1, max: 10 };

section! {
    /// Rolling restarts after a change of the pod template.
    Rollout at "spec.rollout" in (p => p.rollout), with { disposable_tables: Vec<String> }

    /// How many members may be unavailable, including those already down and the one to be restarted. To restart several at once, use `rollout.by`.
    ///
    /// Raising it reduces redundancy during a rollout. What the replication factor tolerates is a second limit, and the lower one applies.
    ///
    /// Source: a replication factor of three keeps its quorum with one member down. Database operators use the same value in their PodDisruptionBudgets.
    "maxUnavailable" max_unavailable: Count = ROLLOUT_MAX_UNAVAILABLE,

    /// How long a restarted member must have been serving before the next one is restarted.
    ///
    /// Raising it makes a rollout take longer for each member. Lowering it lets a problem that appears only after a while reach more members.
    ///
    /// Source: Cassandra takes 18–36s to mark a killed member as down (measured), so most failures after a restart are visible within 30s.
    "settle" settle: Duration = ROLLOUT_SETTLE,

    /// The number of members that may fail to start before the rollout stops. It continues when the pod template is fixed or reverted.
    ///
    /// Raising it lets a bad pod template break more members. It helps only if members fail for unrelated reasons.
    ///
    /// Source: one failed member is enough to show a bad template, and a replication factor of three cannot spare a second.
    "stopAfter" stop_after: Count = ROLLOUT_STOP_AFTER,

    /// What a rollout restarts at once: one `member`, or a whole `rack`, which may be a zone.
    /// A rack goes at once only if the database's own placement shows that nothing loses its quorum.
    "by" by: Text[RolloutUnit],
}

impl Rollout {
    /// Whether it restarts whole racks.
    pub fn is_by_rack(&self) -> bool {
        self.by == RolloutUnit::Rack
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_launcher_is_told_every_setting_of_restart() {
        let restart = Restart {
            stop_timeout: s(1),
            time_to_drain: s(2),
            backoff: Backoff { from: s(3), to: s(4) },
            crash_loop: CrashLoop { exits: 5, within: s(6) },
            ..Restart::default()
        };
        let Care { backoff_from, backoff_to, crash_exits, crash_within, stop_timeout, time_to_drain } =
            Care::from(&restart);
        assert_eq!(
            [stop_timeout.0, time_to_drain.0, backoff_from.0, backoff_to.0, crash_exits.into(), crash_within.0],
            [1_000, 2_000, 3_000, 4_000, 5, 6_000]
        );
    }

    #[test]
    fn a_pause_doubles_up_to_the_longest() {
        let backoff = Backoff { from: s(1), to: s(10) };
        let pauses: Vec<u64> = (0..7).map(|crashes| backoff.pause(crashes).as_secs()).collect();
        assert_eq!(pauses, [0, 1, 2, 4, 8, 10, 10]);
        assert_eq!(backoff.pause(u32::MAX), s(10));
    }
}
