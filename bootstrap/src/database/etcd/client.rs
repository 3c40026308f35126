//! How `etcdctl` connects.

use super::CLIENT_PORT;
use crate::access::client::{ClientProgram, Session, UnsupportedSession};
use crate::profile::security::Security;

pub(super) const SECURITY: Security = Security {
    memory: "1Gi",
    has_users: false,
    declarations: None,
    has_extensions: false,
    has_internode_tls: true,
    has_key_file: false,
    resets_passwords: false,
    reloads_ca: false,
    urls: None,
    client,
};

fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    if session.statement.is_some() || session.database.is_some() {
        return Err(UnsupportedSession("etcd has no statements or databases: put etcdctl's arguments after `--`"));
    }
    let mut etcdctl = ClientProgram::new("etcdctl");
    let scheme = if session.has_tls { "https" } else { "http" };
    etcdctl.set("ETCDCTL_ENDPOINTS", format!("{scheme}://{}:{CLIENT_PORT}", session.host));
    if let Some(login) = session.login {
        etcdctl.set("ETCDCTL_USER", login.username);
        etcdctl.set("ETCDCTL_PASSWORD", login.password);
    }
    if session.has_tls {
        etcdctl.set("ETCDCTL_CACERT", session.path("ca.crt"));
        etcdctl.set("ETCDCTL_CERT", session.path("tls.crt"));
        etcdctl.set("ETCDCTL_KEY", session.path("tls.key"));
    }
    // A login hashes the password, which takes a busy server longer than the default of two seconds.
    etcdctl.command.extend(["--dial-timeout=20s", "--command-timeout=20s"].map(String::from));
    // It has no interactive mode.
    if session.arguments.is_empty() {
        etcdctl.command.extend(["member", "list", "--write-out=table"].map(String::from));
    }
    etcdctl.command.extend_from_slice(session.arguments);
    Ok(etcdctl)
}
