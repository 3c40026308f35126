//! Reads the CPU request of a running pod's database.

use super::Quantity;
use serde_json::Value;

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The cores that the container with the launcher has requested. After a resize in place, the status has those in effect.
pub fn cpu_request(pod: &Value) -> Option<f64> {
    let runs_launcher = |container: &&Value| {
        items(&container["command"]).chain(items(&container["args"])).nth(1).is_some_and(|word| word == "launch")
    };
    let container = items(&pod["spec"]["containers"]).find(runs_launcher)?;
    let status = items(&pod["status"]["containerStatuses"]).find(|status| status["name"] == container["name"]);
    let request =
        status.into_iter().chain([container]).find_map(|part| part["resources"]["requests"]["cpu"].as_str())?;
    let cores = Quantity::parse(request)?.thousandths() as f64 / 1000.0;
    (cores > 0.0).then_some(cores)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn request_is_that_of_the_database_as_it_runs_now() {
        let requests = |cpu: &str| json!({ "requests": { "cpu": cpu } });
        let mut pod = json!({ "spec": { "containers": [
            { "name": "exporter", "resources": requests("9") },
            { "name": "db", "command": ["/pilot"], "args": ["launch"], "resources": requests("250m") },
        ] } });
        assert_eq!(cpu_request(&pod), Some(0.25));
        pod["status"] = json!({ "containerStatuses": [{ "name": "db", "resources": requests("2") }] });
        assert_eq!(cpu_request(&pod), Some(2.0));
    }
}
