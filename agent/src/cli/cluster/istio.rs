//! Explains why a pilot behind Istio's proxy does not answer.

use super::objects::items;
use anyhow::{Error, anyhow};
use serde_json::Value;

const PROXY: &str = "istio-proxy";
const EXCLUDED_PORTS: &str = "traffic.sidecar.istio.io/excludeInboundPorts";

/// The error of a query, with the remedy if the pod's proxy intercepts the port. Neither a Job nor the API server has a proxy.
pub(in crate::cli) fn explain(error: Error, pod: &Value, port: u16) -> Error {
    let mut containers = items(&pod["spec"]["initContainers"]).chain(items(&pod["spec"]["containers"]));
    let excluded = pod["metadata"]["annotations"][EXCLUDED_PORTS].as_str().unwrap_or_default();
    let is_excluded = excluded.split(',').any(|other| other.trim().parse() == Ok(port));
    if is_excluded || !containers.any(|container| container["name"] == PROXY) {
        return error;
    }
    anyhow!(
        "{error:#}. If Istio requires mutual TLS, its proxy refuses this query: add {port} to the members' annotation \
         {EXCLUDED_PORTS} (docs/tasks/customize.md)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_intercepted_port_gets_the_remedy() {
        for (list, name, excluded, is_explained) in [
            ("initContainers", PROXY, "", true),
            ("containers", PROXY, "73000", true),
            ("initContainers", PROXY, "9090, 7300", false),
            ("initContainers", "pilot", "", false),
        ] {
            let pod = json!({
                "metadata": { "annotations": { EXCLUDED_PORTS: excluded } },
                "spec": { list: [{ "name": name }] },
            });
            let error = format!("{:#}", explain(anyhow!("connection reset"), &pod, 7300));
            assert!(error.starts_with("connection reset"), "{error}");
            assert_eq!(error.contains("add 7300 to"), is_explained, "{pod}");
        }
    }
}
