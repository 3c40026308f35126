//! Refreshes the token of a kubeconfig's OIDC `auth-provider`.
//!
//! kubectl does it, because it saves the new tokens. kube keeps them in memory, and a provider that rotates refresh tokens would
//! then reject the one in the file.

use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// Makes one request with kubectl, which refreshes an expired token. After a failure, the old token may still be valid.
pub(super) async fn refresh(kubectl: &Path, kubeconfig: Option<&Path>, context: Option<&str>) {
    let mut command = Command::new(kubectl);
    command.args(["get", "--raw=/version", "--request-timeout=10s"]);
    if let Some(path) = kubeconfig {
        command.arg("--kubeconfig").arg(path);
    }
    command.args(context.map(|context| format!("--context={context}")));
    if let Err(error) = command.stdin(Stdio::null()).stdout(Stdio::null()).status().await {
        eprintln!("pilot: cannot run kubectl to refresh the kubeconfig's OIDC token: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn kubectl_gets_the_same_kubeconfig_and_context() {
        let directory = tempfile::tempdir().unwrap();
        let (kubectl, config) = (directory.path().join("kubectl"), directory.path().join("config"));
        // Another process writes the script: a test thread that forks could keep this one's descriptor open.
        let script = r#"printf '#!/bin/sh\necho "$5" > "$5"; echo "$6" >> "$5"\n' > "$0" && chmod +x "$0""#;
        assert!(Command::new("sh").arg("-c").arg(script).arg(&kubectl).status().await.unwrap().success());
        refresh(&kubectl, Some(&config), Some("shop")).await;
        assert_eq!(std::fs::read_to_string(&config).unwrap(), format!("{}\n--context=shop\n", config.display()));
    }
}
