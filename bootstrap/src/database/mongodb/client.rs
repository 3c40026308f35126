//! How applications and `mongosh` connect.

use super::PORT;
use crate::access::client::{ClientProgram, Session, Target, UnsupportedSession, Urls, encoded};
use crate::profile::security::Security;

pub(super) const SECURITY: Security = Security {
    memory: "1Gi",
    has_users: true,
    declarations: None,
    has_extensions: false,
    has_internode_tls: false,
    has_key_file: true,
    resets_passwords: false,
    reloads_ca: true,
    urls: Some(urls),
    client,
};

/// The Service is only the seed, so the URI stays valid when members come and go.
fn urls(target: &Target<'_>) -> Urls {
    let mut uri = format!(
        "mongodb://{}@{}:{PORT}/{}?replicaSet={}&authSource=admin",
        target.login.user_info(),
        target.host,
        encoded(target.database),
        encoded(target.cluster_name)
    );
    if let Some(ca_file) = target.ca_file {
        uri.push_str(&format!("&tls=true&tlsCAFile={}", encoded(ca_file)));
    }
    Urls { uri, jdbc: None, by_driver: Vec::new() }
}

fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    let user = session.login.map(|login| format!("{}@", login.user_info())).unwrap_or_default();
    let database = encoded(session.database.unwrap_or("admin"));
    let mut uri = format!("mongodb://{user}{}:{PORT}/{database}?directConnection=true", session.host);
    if session.login.is_some() {
        uri.push_str("&authSource=admin");
    }
    if session.has_tls {
        uri.push_str(&format!("&tls=true&tlsCAFile={}", encoded(&session.path("ca.crt"))));
    }
    let mut mongosh = ClientProgram::new("mongosh");
    mongosh.set("PILOT_URI", uri);
    mongosh
        .command
        .extend(["--nodb", "--quiet", "--eval=void (db = connect(process.env.PILOT_URI))"].map(String::from));
    match session.statement {
        Some(statement) => mongosh.command.push(format!("--eval={statement}")),
        None => mongosh.command.push("--shell".to_owned()),
    }
    mongosh.command.extend_from_slice(session.arguments);
    Ok(mongosh)
}
