//! Starts the server. It is never told to form a cluster: the first member's data is built before, by a private server.

use super::error::{TaskError, failed};
use super::program::{installed_version, is_at_least, program};
use super::{received_snapshot, stage};
use crate::launch::{Launch, WithoutLog};
use crate::settings::Flags;
use crate::volume::VERSION;
use bootstrap::database::Protection;
use bootstrap::database::etcd::{PROFILE, is_owned};
use driver_core::memory::memory_limit;
use driver_core::notes;
use driver_core::requests::{self, Given};
use policies::database::etcd::VERSION_RULES;
use policies::world::version::Version;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::{env, fs};

/// The share of the container's memory limit that Go's heap aims to stay below, in percent. The rest is for the mapped database.
const HEAP_SHARE: u64 = 75;

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let files = &launch.files;
    let version = installed_version(launch)?;
    let has_log = files.owner().map_err(failed("read the log in", &files.data_dir))?.is_some();
    let inherited: Vec<(String, String)> = env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    check_requests(launch, &inherited, !has_log && launch.without_log == WithoutLog::Form)?;
    let mut cluster = format!("{}={}", launch.name, launch.peer_url);
    match &launch.without_log {
        _ if has_log => {
            received_snapshot::install(files).map_err(failed("install the leader's snapshot in", &files.data_dir))?;
            copy_before_upgrade(launch, &version)?;
        }
        WithoutLog::Form => stage::form(launch).await?,
        WithoutLog::Join(members) => {
            files.clear_leftovers().map_err(failed("move aside", &files.member_dir()))?;
            cluster.clone_from(members);
        }
        WithoutLog::Fail => {
            let directory = files.data_dir.display();
            return Err(TaskError::Refused(format!("{directory} has no log, so this member must be replaced")));
        }
    }
    let flags = flags(launch, &version, cluster, &inherited);
    let mut etcd = program(launch, "etcd");
    etcd.args(flags.iter().map(|(name, value)| format!("--{name}={value}")));
    let is_current = |name: &str, value: &str| !flag_of(name).is_some_and(|flag| is_obsolete(&version, &flag, value));
    etcd.envs(inherited.iter().filter(|(name, value)| is_passed_on(name, &flags) && is_current(name, value)).cloned());
    if let (Some(limit), None) = (memory_limit(), env::var_os("GOMEMLIMIT")) {
        etcd.env("GOMEMLIMIT", (limit / 100 * HEAP_SHARE).to_string());
    }
    Err(failed("run", Path::new("etcd"))(etcd.exec()))
}

fn flags(launch: &Launch, version: &Version, cluster: String, inherited: &[(String, String)]) -> Flags {
    let given = |flag: &str| {
        let variable = inherited.iter().find(|(name, _)| flag_of(name).as_deref() == Some(flag));
        launch.flags.get(flag).or(variable.map(|(_, value)| value))
    };
    let mut flags = launch.flags.clone();
    let mut set = |name: &str, value: &str| flags.insert(name.to_owned(), value.to_owned());
    set("name", &launch.name);
    set("data-dir", &launch.files.data_dir.to_string_lossy());
    set("initial-advertise-peer-urls", &launch.peer_url);
    set("initial-cluster", &cluster);
    set("initial-cluster-state", "existing");
    if launch.peer_tls.is_some() {
        // That check looks up the caller's address in DNS, which lags behind a new pod. The authority is still checked.
        let prefix = if is_at_least(version, "3.6") { "" } else { "experimental-" };
        set(&format!("{prefix}peer-skip-client-san-verification"), "true");
    }
    // With an authority for clients, etcd requires their certificates whatever that flag says.
    let wants_certificates =
        given("client-cert-auth").is_some_and(|value| ["true", "t", "1"].contains(&&*value.to_lowercase()));
    if let (Some(secret), true) = (&launch.access.tls, wants_certificates) {
        set("trusted-ca-file", &secret.join("ca.crt").to_string_lossy());
    }
    // The pilots name a member by its pod's address.
    if let Some(hosts) = given("host-whitelist").filter(|hosts| !hosts.is_empty()) {
        set("host-whitelist", &format!("{hosts},{}", launch.peer_port.ip()));
    }
    // Without it the history fills the quota. An adopted cluster may depend on its history.
    if !launch.adopted && given("auto-compaction-retention").is_none() && given("auto-compaction-mode").is_none() {
        set("auto-compaction-retention", "1h");
    }
    // The default from 3.5 on. Without it a restarted member can depose the leader.
    if !is_at_least(version, "3.5") && given("pre-vote").is_none() {
        set("pre-vote", "true");
    }
    flags.retain(|flag, value| !is_obsolete(version, flag, value));
    flags
}

/// Whether this setting of the v2 API, which 3.6 has removed, would make the server exit.
fn is_obsolete(version: &Version, flag: &str, value: &str) -> bool {
    is_at_least(version, "3.6") && (flag == "enable-v2" || (flag, value) == ("v2-deprecation", "not-yet"))
}

/// The flag that a variable stands for.
fn flag_of(variable: &str) -> Option<String> {
    Some(variable.strip_prefix("ETCD_")?.to_lowercase().replace('_', "-"))
}

/// etcd exits if a flag is also set as a variable, and logs the value of each variable that it does not know.
fn is_passed_on(variable: &str, flags: &Flags) -> bool {
    flag_of(variable).is_some_and(|flag| !is_owned(&flag) && !flags.contains_key(&flag) && !flag.contains("password"))
}

fn check_requests(launch: &Launch, inherited: &[(String, String)], initializes: bool) -> Result<(), TaskError> {
    let protections = [
        (Protection::Passwords, launch.access.credentials.is_some()),
        (Protection::ClientTls, launch.access.tls.is_some()),
        (Protection::InternodeTls, launch.peer_tls.is_some()),
    ];
    let provided: Vec<Protection> = protections.into_iter().filter(|(_, is_on)| *is_on).map(|(kind, _)| kind).collect();
    let pairs = inherited.iter().map(|(name, value)| (name, value)).chain(&launch.flags);
    let given: Vec<Given> = pairs.map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
    let has_passwords = launch.access.credentials.is_some();
    requests::check_mount(bootstrap::pod::CREDENTIALS_AT, has_passwords, initializes).map_err(TaskError::Refused)?;
    requests::check(&PROFILE, &given, &provided, initializes).map_err(TaskError::Refused)
}

/// Keeps the database file before a new release line opens it for the first time.
fn copy_before_upgrade(launch: &Launch, version: &Version) -> Result<(), TaskError> {
    let files = &launch.files;
    let Some(last) = notes::version(&files.root, VERSION) else { return Ok(()) };
    let copy = files.copy_before_upgrade(&last);
    if VERSION_RULES.line_of(&version.to_string()) <= VERSION_RULES.line_of(&last) || copy.exists() {
        return Ok(());
    }
    let directory = copy.parent().unwrap_or(&files.root);
    let partial = copy.with_extension("partial");
    let write = || {
        files.volume().remove_all(directory)?;
        fs::create_dir(directory)?;
        fs::copy(files.database_file(), &partial)?;
        fs::File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &copy)
    };
    write().map_err(|error| {
        // A full volume would also stop the old version.
        let _ = fs::remove_file(&partial);
        TaskError::Refused(format!("cannot copy the database before its upgrade ({error}): expand the volume"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_variables_that_are_the_users_reach_etcd() {
        let flags = Flags::from([("quota-backend-bytes".to_owned(), "1".to_owned())]);
        assert!(is_passed_on("ETCD_AUTH_TOKEN", &flags));
        let dropped =
            ["ETCD_FORCE_NEW_CLUSTER", "ETCD_INITIAL_CLUSTER_STATE", "ETCD_QUOTA_BACKEND_BYTES", "ETCD_ROOT_PASSWORD"];
        for variable in dropped {
            assert!(!is_passed_on(variable, &flags), "{variable}");
        }
    }

    #[test]
    fn settings_of_the_v2_api_are_dropped_from_3_6_on() {
        let [old, new] = ["3.5.16", "3.6.0"].map(|version| Version::parse(version).unwrap());
        assert!(!is_obsolete(&old, "enable-v2", "false"));
        assert!(is_obsolete(&new, "enable-v2", "false") && is_obsolete(&new, "v2-deprecation", "not-yet"));
        assert!(!is_obsolete(&new, "v2-deprecation", "write-only"));
    }
}
