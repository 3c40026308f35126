//! How applications and `curl` connect. These servers have no shell of their own.

use super::OPENSEARCH;
use crate::access::client::{ClientProgram, Session, Target, UnsupportedSession, Urls, encoded, quoted};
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
    urls: Some(urls),
    client,
};

fn urls(target: &Target<'_>) -> Urls {
    let scheme = if target.ca_file.is_some() { "https" } else { "http" };
    let uri = format!("{scheme}://{}@{}:{}", target.login.user_info(), target.host, OPENSEARCH.client_port.number);
    Urls { uri, jdbc: None, by_driver: Vec::new() }
}

/// A statement is `METHOD /PATH`, and optionally a JSON body. Without one, a database's documents are counted.
fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    let default = match session.database.map(encoded) {
        Some(prefix) => format!("GET /{prefix},{prefix}-*/_count?ignore_unavailable=true&pretty"),
        None => "GET /_cluster/health?pretty".to_owned(),
    };
    let statement = session.statement.unwrap_or(&default);
    let mut parts = statement.trim().splitn(3, char::is_whitespace);
    let (Some(method @ ("GET" | "PUT" | "POST" | "PATCH" | "DELETE")), Some(path)) = (parts.next(), parts.next())
    else {
        return Err(UnsupportedSession("write a request such as `-c 'GET /_cat/indices'`"));
    };
    let scheme = if session.has_tls { "https" } else { "http" };
    let port = OPENSEARCH.client_port.number;
    let address =
        if session.address.contains(':') { format!("[{}]", session.address) } else { session.address.to_owned() };
    let mut options = vec![
        ("url", format!("{scheme}://{}:{port}/{}", session.service, path.trim_start_matches('/'))),
        ("connect-to", format!("::{address}:")),
        ("noproxy", "*".to_owned()),
        ("request", method.to_owned()),
        ("header", "Content-Type: application/json".to_owned()),
    ];
    // A bulk request must end with a line break.
    options.extend(parts.next().map(|body| ("data-raw", format!("{body}\n"))));
    options.extend(session.login.map(|login| ("user", format!("{}:{}", login.username, login.password))));
    if session.has_tls {
        options.push(("cacert", session.path("ca.crt")));
    }
    let lines: Vec<String> = options.iter().map(|(name, value)| format!("{name} = {}\n", quoted(value))).collect();
    let mut curl = ClientProgram::new("curl");
    curl.files.insert("request".to_owned(), lines.concat());
    curl.command.extend(["--silent", "--show-error", "--globoff", "--config"].map(String::from));
    curl.command.push(session.path("request"));
    curl.command.extend_from_slice(session.arguments);
    Ok(curl)
}
