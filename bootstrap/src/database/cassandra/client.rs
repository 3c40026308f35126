//! How `cqlsh` connects.

use crate::access::client::{ClientProgram, Session, UnsupportedSession};
use crate::profile::security::Security;

pub(super) const SECURITY: Security = Security {
    memory: "2Gi",
    has_users: false,
    declarations: Some(super::declared::DECLARATIONS),
    has_extensions: false,
    has_internode_tls: true,
    has_key_file: false,
    resets_passwords: false,
    reloads_ca: true,
    urls: None,
    client,
};

fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    let mut cqlsh = ClientProgram::new("cqlsh");
    cqlsh.set("CQLSH_HOST", session.address);
    if let Some(login) = session.login {
        // Python's parser expands a percent sign in the name, but the password is read raw.
        let username = login.username.replace('%', "%%");
        let credentials = format!("[PlainTextAuthProvider]\nusername = {username}\npassword = {}\n", login.password);
        cqlsh.files.insert("credentials".to_owned(), credentials);
        cqlsh.command.push(format!("--credentials={}", session.path("credentials")));
    }
    if session.has_tls {
        let [ca, certificate, key] = ["ca.crt", "tls.crt", "tls.key"].map(|file| session.path(file));
        let settings = format!("[ssl]\ncertfile = {ca}\nusercert = {certificate}\nuserkey = {key}\n");
        cqlsh.files.insert("cqlshrc".to_owned(), settings);
        cqlsh.command.extend(["--ssl".to_owned(), format!("--cqlshrc={}", session.path("cqlshrc"))]);
    }
    cqlsh.command.extend(session.database.map(|keyspace| format!("--keyspace={keyspace}")));
    cqlsh.command.extend(session.statement.map(|statement| format!("--execute={statement}")));
    cqlsh.command.extend_from_slice(session.arguments);
    Ok(cqlsh)
}
