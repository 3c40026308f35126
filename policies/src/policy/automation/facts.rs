//! The facts that rules can name, and how they follow from the members' reports.

use protocol::admin::{AdminReport, AdminReports, Lag, MemberRole};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::report::DatabaseReport;
use std::borrow::Cow;

/// Every member, with its report if its pilot is reachable.
pub type Members<'a> = [(&'a PilotName, Option<&'a DatabaseReport>)];

type Measure = fn(&DatabaseReport, &AdminReport) -> Option<f64>;
type Aggregate = fn(&[f64]) -> f64;

const MEMBERS: &str = "cluster.members";
const SERVING: &str = "cluster.serving";
const GIB: f64 = (1 << 30) as f64;

/// The name, meaning and source of what each member measures.
const MEASURES: [(&str, &str, Measure); 10] = [
    ("disk.usedPercent", "How full the data volume is, from 0 to 100.", |member, _| {
        member.disk.filter(|disk| disk.total > 0).map(|disk| 100.0 * disk.used as f64 / disk.total as f64)
    }),
    ("disk.freeGiB", "The free space on the data volume.", |member, _| {
        member.disk.map(|disk| disk.total.saturating_sub(disk.used) as f64 / GIB)
    }),
    ("data.sizeGiB", "The size of the data: Cassandra's load, or a search node's store.", |member, _| {
        Some(member.load? as f64 / GIB)
    }),
    ("data.shards", "Shard copies. Unknown for Cassandra.", |_, admin| Some(admin.shards?.into())),
    (
        "reads.perSecond",
        "Client reads that Cassandra coordinates, or queries on a search node's shards.",
        |member, _| Some(member.traffic?.reads_per_second.into()),
    ),
    (
        "writes.perSecond",
        "Client writes that Cassandra coordinates, or documents indexed in a search node's shards.",
        |member, _| Some(member.traffic?.writes_per_second.into()),
    ),
    (
        "reads.latencyMillis",
        "The slowest table's 99th percentile for Cassandra, or a search node's mean. 0 without reads.",
        |member, _| Some(f64::from(member.traffic?.read_micros) / 1000.0),
    ),
    ("writes.latencyMillis", "The same for writes.", |member, _| {
        Some(f64::from(member.traffic?.write_micros) / 1000.0)
    }),
    (
        "lag.behind",
        "How far a member is behind the primary, in the database's own unit. Unknown without a primary.",
        |_, admin| lag(admin, |lag| Some(lag.behind)),
    ),
    ("lag.millis", "The same in milliseconds, if the database can tell.", |_, admin| lag(admin, |lag| lag.millis)),
];

const AGGREGATES: [(&str, Aggregate); 4] = [
    ("max", |values| values.iter().copied().fold(f64::MIN, f64::max)),
    ("mean", |values| values.iter().sum::<f64>() / values.len() as f64),
    ("min", |values| values.iter().copied().fold(f64::MAX, f64::min)),
    ("sum", |values| values.iter().sum()),
];

fn lag(admin: &AdminReport, unit: fn(Lag) -> Option<u64>) -> Option<f64> {
    if admin.role == Some(MemberRole::Primary) {
        return Some(0.0);
    }
    Some(unit(admin.lag?)? as f64)
}

/// The names of all facts.
pub(super) fn names() -> Vec<String> {
    let measured =
        MEASURES.iter().flat_map(|(measure, ..)| AGGREGATES.map(|(aggregate, _)| format!("{measure}.{aggregate}")));
    [MEMBERS, SERVING].map(str::to_owned).into_iter().chain(measured).collect()
}

/// The value of a fact. It is unknown if any member that holds data has not reported it.
pub(super) fn value(name: &str, members: &Members<'_>, sent: &AdminReports) -> Option<f64> {
    members.first()?;
    let reports = members.iter().map(|(_, report)| *report);
    match name {
        MEMBERS => return Some(members.len() as f64),
        SERVING => {
            return Some(reports.flatten().filter(|report| report.phase == DatabasePhase::Serving).count() as f64);
        }
        _ => {}
    }
    let (measure, aggregate) = name.rsplit_once('.')?;
    let is_about_disk = measure.starts_with("disk.");
    let (.., measure) = MEASURES.iter().find(|(name, ..)| *name == measure)?;
    let (_, aggregate) = AGGREGATES.iter().find(|(name, _)| *name == aggregate)?;
    let mut values = Vec::new();
    for (name, report) in members {
        let report = (*report)?;
        let admin = match (AdminReport::derived_facts(report), sent.get(*name)) {
            (None, Some(sent)) => Cow::Borrowed(&**sent),
            (derived, _) => Cow::Owned(derived.unwrap_or_default()),
        };
        if admin.holds_no_data || (is_about_disk && admin.disk_is_cache) {
            continue;
        }
        values.push(measure(report, &admin)?);
    }
    (!values.is_empty()).then(|| aggregate(&values))
}

/// The section of the policy reference that lists the facts.
pub fn reference() -> String {
    let rows: String = MEASURES.iter().map(|(name, meaning, _)| format!("| `{name}.*` | {meaning} |\n")).collect();
    format!(
        "\n## Facts\n\nThe [rules](../tasks/tune.md#add-a-rule) in `scale.rules` can name these. Replace `*` with `max`, `mean`, `min` \
         or `sum`, which are taken over the members that hold data. Rates and latencies are measured every 15 seconds.\n\n\
         | fact | meaning |\n| --- | --- |\n| `{MEMBERS}` | The number of members. |\n\
         | `{SERVING}` | The members whose pilots are reachable and report them as serving. |\n{rows}"
    )
}
