//! `SET PERSIST` writes a file that overrides the option file, and so could start a member writable or bootstrap a second group.

use super::{TaskError, failed};
use crate::access::PRIVATE;
use crate::volume::Files;
use bootstrap::database::mysql::is_owned;
use driver_core::volume::if_found;
use serde_json::{Map, Value};

const FILE: &str = "mysqld-auto.cnf";
const LARGEST: u64 = 4 << 20;

/// Removes the variables that the pilot owns from that file.
pub(super) fn remove_owned(files: &Files) -> Result<(), TaskError> {
    let path = files.data_dir.join(FILE);
    let Some(json) = if_found(files.volume().read(&path, LARGEST)).map_err(failed("read", &path))? else {
        return Ok(());
    };
    let Ok(mut sections) = serde_json::from_slice::<Map<String, Value>>(&json) else {
        return Err(TaskError::Refused(format!(
            "{} is damaged: delete it, and repeat your SET PERSIST",
            path.display()
        )));
    };
    let mut removed = Vec::new();
    for variables in sections.values_mut().filter_map(Value::as_object_mut) {
        variables.retain(|name, variable| {
            let stays = !is_owned(name) || requires_tls(name, variable);
            if !stays {
                removed.push(name.clone());
            }
            stays
        });
    }
    if removed.is_empty() {
        return Ok(());
    }
    tracing::warn!(?removed, "removed persisted variables that the pilot sets itself");
    let json = Value::Object(sections).to_string();
    files.volume().replace(&path, json.as_bytes(), PRIVATE).map_err(failed("write", &path))
}

/// Without this variable, the server would admit the clients that it has refused so far.
fn requires_tls(name: &str, variable: &Value) -> bool {
    name == "require_secure_transport" && variable.get("Value").and_then(Value::as_str) == Some("ON")
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use serde_json::json;
    use std::fs;

    #[test]
    fn only_owned_variables_are_removed() {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.clone() };
        remove_owned(&files).unwrap();
        let on = json!({ "Value": "ON" });
        let variables = json!({ "group_replication_bootstrap_group": on, "slow_query_log": on });
        fs::write(pod.at(FILE), json!({ "Version": 2, "mysql_dynamic_variables": variables }).to_string()).unwrap();
        remove_owned(&files).unwrap();
        let left: Value = serde_json::from_slice(&fs::read(pod.at(FILE)).unwrap()).unwrap();
        assert_eq!(left, json!({ "Version": 2, "mysql_dynamic_variables": { "slow_query_log": on } }));
    }

    #[test]
    fn tls_can_be_required_but_not_waived() {
        for (value, stays) in [("ON", true), ("OFF", false)] {
            let pod = Pod::new();
            let variables = json!({ "require_secure_transport": { "Value": value } });
            fs::write(pod.at(FILE), json!({ "mysql_dynamic_variables": variables }).to_string()).unwrap();
            remove_owned(&Files { root: pod.volume.clone(), data_dir: pod.volume.clone() }).unwrap();
            assert_eq!(fs::read_to_string(pod.at(FILE)).unwrap().contains("require_secure_transport"), stays);
        }
    }
}
