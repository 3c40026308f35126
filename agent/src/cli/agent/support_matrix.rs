//! Generates the manual's tables of features, and our side of its comparison, from the profiles and the drivers.

use super::driver_args;
use crate::cli::command::Command;
use crate::cli::grammar::parse;
use bootstrap::database::{ALL, Profile, mongodb, postgresql};
use driver_core::backup::{BackupSettings, StorageArgs};
use driver_core::{Driver, JobDriver};
use policies::database::Quorum;
use protocol::job::JobKind;
use std::path::Path;
use std::sync::Arc;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/features.md");
const COMPARISON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/start/comparison.md");
const BEGIN: &str =
    "<!-- Generated from the profiles and drivers: REGENERATE=1 cargo test -p agent support_matrix -->\n";
const END: &str = "<!-- End of the generated matrix -->\n";

/// One column.
struct Database {
    profile: &'static Profile,
    driver: Arc<dyn Driver>,
}

/// What a database does in one row.
type Cell = fn(&Database) -> String;

const FEATURES: [(&str, Cell); 11] = [
    ("[Spare for a dead node](../concepts/dead-nodes.md)", |_| yes_or_no(true)),
    ("[Restore drills](../tasks/backup.md#rehearse-a-restore)", drills),
    ("[Point-in-time recovery (PITR)](../tasks/restore.md#go-back-to-a-point-in-time)", point_in_time),
    ("Volume snapshots as backups", |_| yes_or_no(false)),
    ("[Standby cluster](../tasks/standby.md) in another region", standby),
    ("[Adoption](../tasks/adopt.md) in place", |_| yes_or_no(true)),
    ("[Import](../tasks/import.md) from another server", import),
    ("Online major upgrade", online_upgrade),
    ("[Generated passwords and certificates](../tasks/secure.md)", |_| yes_or_no(true)),
    ("[Declared users](../tasks/users.md)", users),
    ("Connection pooler", pooler),
];

const OPERATIONS: [(&str, Cell); 10] = [
    ("Versions", |database| database.profile.versions.description.to_owned()),
    ("[Resource](../tasks/install.md) (optional)", resource),
    ("[Scale out](../tasks/scale.md)", scale_out),
    ("[Scale in](../tasks/scale.md)", scale_in),
    ("[Rolling restart](../tasks/restart.md)", restart),
    ("Member with an empty volume", replacement),
    ("Major upgrade", upgrade),
    ("[Backup](../tasks/backup.md) and [restore](../tasks/restore.md)", backup),
    ("Scheduled repair", repair),
    ("Topology", topology),
];

impl Database {
    /// The driver that an agent starts for this profile if it has a backup destination.
    fn new(profile: &'static Profile) -> Self {
        let line =
            "pilot agent --set orders --namespace shop --pod orders-0 --pod-uid u --pod-ip 10.0.0.1 --keys /keys";
        let words = line.split(' ').chain(["--database", profile.name]);
        let Command::Agent(args) = parse(words).unwrap() else { panic!("`{line}` starts no agent") };
        let (args, entry) = args.check().expect("valid arguments");
        let backups = BackupSettings {
            storage: StorageArgs::default(),
            namespace: args.settings.namespace.clone(),
            cluster: args.settings.set.clone(),
            pod: args.settings.pod.to_string(),
            restore_from: None,
            restore_storage: None,
            follow: None,
            workspace: args.settings.state_dir.clone(),
        };
        Self { profile, driver: entry.build(driver_args(&args, Some(backups))).expect("a driver") }
    }

    /// Whether every member votes and has all data.
    fn has_equal_voters(&self) -> bool {
        let traits = self.driver.traits();
        traits.quorum == Quorum::Voters && !traits.has_roles
    }

    /// Whether a major upgrade stops writes to convert the data. The family's rules say so, but are private to `policies`.
    fn converts_data(&self) -> bool {
        self.profile.name == postgresql::PROFILE.name
    }

    fn runs(&self, job: JobKind) -> bool {
        self.driver.jobs().map(JobDriver::kinds).is_some_and(|kinds| kinds.contains(&job))
    }

    /// The path of the guide to several datacenters. Only a family that supports them has one.
    fn datacenters_guide(&self) -> Option<String> {
        let guide = format!("../databases/{}/datacenters.md", self.profile.family);
        let file = Path::new(PAGE).with_file_name(&guide);
        if file.exists() { Some(guide) } else { None }
    }
}

fn yes_or_no(is_offered: bool) -> String {
    let word = if is_offered { "Yes" } else { "No" };
    word.to_owned()
}

fn drills(database: &Database) -> String {
    yes_or_no(database.driver.backups().is_some())
}

fn point_in_time(database: &Database) -> String {
    yes_or_no(database.profile.archives_log())
}

fn standby(database: &Database) -> String {
    if database.driver.backups().is_some_and(|backups| backups.standby().is_some()) {
        return "Yes, without reads".to_owned();
    }
    match database.datacenters_guide() {
        Some(guide) => format!("[Datacenters]({guide}) instead"),
        None => yes_or_no(false),
    }
}

fn import(database: &Database) -> String {
    if database.driver.imports().is_none() {
        yes_or_no(false)
    } else if database.profile.name == mongodb::PROFILE.name {
        "Offline".to_owned()
    } else {
        "Online or offline".to_owned()
    }
}

fn online_upgrade(database: &Database) -> String {
    let how = if database.converts_data() { "By an import" } else { "Rolling" };
    how.to_owned()
}

fn users(database: &Database) -> String {
    yes_or_no(database.driver.users().is_some())
}

fn pooler(database: &Database) -> String {
    if database.profile.name == postgresql::PROFILE.name {
        "[PgBouncer](../databases/postgresql/configure.md#connection-pooler)".to_owned()
    } else {
        yes_or_no(false)
    }
}

fn resource(database: &Database) -> String {
    let kind = database.profile.kind;
    format!("[`{kind}`](../reference/{}.md)", kind.to_lowercase())
}

fn scale_out(database: &Database) -> String {
    if database.has_equal_voters() {
        "Adds one member at a time, which votes once it has caught up".to_owned()
    } else if database.driver.traits().rebalances_itself {
        "Adds members; the database rebalances".to_owned()
    } else if database.runs(JobKind::Cleanup) {
        "Bootstraps one member at a time, then runs cleanup".to_owned()
    } else {
        "Bootstraps one member at a time".to_owned()
    }
}

fn scale_in(database: &Database) -> String {
    if database.has_equal_voters() {
        format!("Moves the {} role away, then removes the member", database.driver.traits().terms.leader)
    } else if database.driver.traits().has_roles {
        "Moves shards and votes away first".to_owned()
    } else {
        "Decommissions, never below the replication factor".to_owned()
    }
}

fn restart(database: &Database) -> String {
    if database.has_equal_voters() {
        format!("Keeps the quorum; the {} last, after a switchover", database.driver.traits().terms.leader)
    } else if database.driver.traits().has_roles {
        "Holds replica allocation; managers last; optionally a zone at once".to_owned()
    } else {
        "Drains each member; keeps the quorum; optionally a rack at once".to_owned()
    }
}

fn replacement(database: &Database) -> String {
    if database.driver.traits().reseeds {
        "Replaced automatically; a lost majority is recovered after your approval".to_owned()
    } else if database.driver.traits().has_roles {
        "Replaced automatically if every shard has another copy".to_owned()
    } else if database.runs(JobKind::Repair) {
        "Replaced after your approval and a repair".to_owned()
    } else {
        "Replaced after your approval".to_owned()
    }
}

fn upgrade(database: &Database) -> String {
    if database.converts_data() {
        "With an outage: converts the data after a check, a backup and your approval".to_owned()
    } else if database.driver.traits().last_restart_finalizes {
        "Rolling, with version checks and an approval before the last member".to_owned()
    } else if database.has_equal_voters() {
        "Rolling, with version checks and an approval before the point of no return".to_owned()
    } else if database.driver.upgrades().is_none() {
        "Not checked".to_owned()
    } else if database.runs(JobKind::UpgradeSstables) {
        "Rolling, with version checks and an SSTable upgrade".to_owned()
    } else {
        "Rolling, with version checks".to_owned()
    }
}

fn backup(database: &Database) -> String {
    let how = match (database.driver.backups(), database.profile.backs_up_itself) {
        (None, _) => return "No".to_owned(),
        (Some(_), true) => "Scheduled snapshots, written by the server",
        (Some(_), false) => "Scheduled, incremental, optionally encrypted",
    };
    format!("[{how}](../databases/{}/backup-restore.md)", database.profile.family)
}

fn repair(database: &Database) -> String {
    if database.runs(JobKind::FullRepair) {
        "Yes, in resumable pieces".to_owned()
    } else if database.driver.traits().rebalances_itself {
        "Not needed".to_owned()
    } else {
        "No".to_owned()
    }
}

fn topology(database: &Database) -> String {
    if database.has_equal_voters() {
        return "One StatefulSet".to_owned();
    }
    let Profile { pool_noun, pools_guide, roles, .. } = database.profile;
    let by_role = if roles.is_empty() { "" } else { ", each with its own roles" };
    let pools_guide = pools_guide.replacen("docs/", "../", 1);
    let pools = format!("[Several {pool_noun}s]({pools_guide}){by_role}");
    match database.datacenters_guide() {
        Some(guide) => format!("{pools}, [several datacenters]({guide})"),
        None => pools,
    }
}

fn table(heading: &str, rows: &[(&str, Cell)], databases: &[Database]) -> String {
    let line = |label: &str, cell: Cell| {
        let cells: Vec<String> = databases.iter().map(cell).collect();
        format!("| {label} | {} |\n", cells.join(" | "))
    };
    let title: Cell =
        |database| format!("[{}](../databases/{}/index.md)", database.profile.title, database.profile.family);
    let mut table = line(heading, title) + &line("---", |_| "---".to_owned());
    for (label, cell) in rows {
        table.push_str(&line(label, *cell));
    }
    table
}

/// Rewrites the second column of a table whose rows have the labels of ours. The other project's column stays.
fn with_our_column(committed: &str, database: &Database) -> String {
    let mut table = String::new();
    let mut lines = committed.trim().lines();
    for header in lines.by_ref().take(2) {
        table.push_str(header);
        table.push('\n');
    }
    for line in lines {
        let cells: Vec<&str> = line.trim_start_matches("| ").splitn(3, " | ").collect();
        let [label, _, theirs] = cells[..] else { panic!("`{line}` needs three cells") };
        let row = FEATURES.into_iter().chain(OPERATIONS).find(|(known, _)| *known == label);
        let Some((_, cell)) = row else { panic!("the features page has no row `{label}`") };
        let ours = cell(database);
        let line = format!("| {label} | {ours} | {theirs}\n");
        table.push_str(&line);
    }
    table
}

/// Compares the marked part of a page with what `generate` makes of it.
fn check(path: &str, generate: impl FnOnce(&str) -> String) {
    let page = std::fs::read_to_string(path).expect("the page");
    let (before, rest) = page.split_once(BEGIN).expect("the comment before the matrix");
    let (committed, after) = rest.split_once(END).expect("the comment after the matrix");
    let generated = format!("\n{}\n", generate(committed));
    if std::env::var_os("REGENERATE").is_some() {
        std::fs::write(path, format!("{before}{BEGIN}{generated}{END}{after}")).expect("written");
    } else {
        assert_eq!(committed, generated, "the matrix in {path} is outdated: rerun this test with REGENERATE=1");
    }
}

#[test]
fn matrix_matches_the_profiles_and_drivers() {
    let databases: Vec<Database> = ALL.iter().copied().map(Database::new).collect();
    let features = table("Feature", &FEATURES, &databases);
    let operations = table("Subject", &OPERATIONS, &databases);
    check(PAGE, |_| format!("{features}\n### Versions and operations\n\n{operations}"));
}

#[test]
fn our_side_of_the_comparison_matches_the_matrix() {
    let database = Database::new(&postgresql::PROFILE);
    check(COMPARISON, |committed| with_our_column(committed, &database));
}
