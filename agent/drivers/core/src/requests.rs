//! What a start does about a request for passwords or TLS that the pilot is not set up to meet.

use bootstrap::database::{Profile, Protection};
use std::collections::BTreeSet;

/// A variable, setting or path, with its value if it has one.
pub type Given = (String, Option<String>);

/// The variables of this process.
pub fn environment() -> Vec<Given> {
    std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()))).collect()
}

/// Refuses to initialize a cluster that would lack what was asked for. The members of an existing cluster start with a warning:
/// it is open already, and an upgrade of the pilots must not take it down.
///
/// # Errors
/// With the names that ask. It quotes no value.
pub fn check(profile: &Profile, given: &[Given], provided: &[Protection], initializes: bool) -> Result<(), String> {
    let mut unmet = BTreeSet::new();
    for (name, value) in given {
        for (name, needs) in profile.unmet_requests(name, value.as_deref(), provided) {
            unmet.insert(format!("{} needs `{}`", name.escape_debug(), needs.field()));
        }
    }
    if unmet.is_empty() {
        return Ok(());
    }
    let problem = format!(
        "the database container asks for security that the pilot is not set up for ({}). Set those fields in the cluster's \
         resource or chart values, or pass the Secrets to `pilot inject`. For a cluster without security, remove the request",
        Vec::from_iter(unmet).join(", ")
    );
    if initializes {
        return Err(format!("no cluster is initialized, because {problem}"));
    }
    tracing::warn!("this member runs without the protection that was asked for: {problem}");
    Ok(())
}

/// An error if a new cluster's pod mounts a Secret for security that `driver.yaml` does not name.
pub fn check_mount(path: &str, is_used: bool, initializes: bool) -> Result<(), String> {
    if is_used || !std::path::Path::new(path).exists() {
        return Ok(());
    }
    let problem = format!("a Secret is mounted at {path}, but driver.yaml does not name it, so it has no effect");
    if initializes {
        return Err(format!("no cluster is initialized, because {problem}: add it there, and delete the pods"));
    }
    tracing::warn!("{problem}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use bootstrap::database::DEFAULT;

    #[test]
    fn unmet_request_stops_only_a_new_cluster() {
        let given = [("CASSANDRA_PASSWORD".to_owned(), Some("hunter2".to_owned()))];
        let error = check(DEFAULT, &given, &[], true).unwrap_err();
        assert!(error.contains("CASSANDRA_PASSWORD needs `authentication`") && !error.contains("hunter2"), "{error}");
        assert_eq!(check(DEFAULT, &given, &[], false), Ok(()));
        assert_eq!(check(DEFAULT, &given, &[Protection::Passwords], true), Ok(()));
    }

    #[test]
    fn unused_secret_stops_only_a_new_cluster() {
        let secret = tempfile::tempdir().unwrap();
        let path = secret.path().to_str().unwrap();
        assert!(check_mount(path, false, true).unwrap_err().contains("does not name it"));
        assert_eq!((check_mount(path, true, true), check_mount(path, false, false)), (Ok(()), Ok(())));
    }
}
