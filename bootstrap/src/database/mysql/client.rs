//! How applications and `mysql` connect.

use super::PORT;
use crate::access::client::{ClientProgram, Session, Target, UnsupportedSession, Urls, encoded, quoted};
use crate::profile::security::Security;

pub(super) const SECURITY: Security = Security {
    memory: "2Gi",
    has_users: true,
    declarations: None,
    has_extensions: false,
    has_internode_tls: false,
    has_key_file: false,
    resets_passwords: true,
    reloads_ca: true,
    urls: Some(urls),
    client,
};

fn urls(target: &Target<'_>) -> Urls {
    let place = format!("{}:{PORT}/{}", target.host, encoded(target.database));
    let mut uri = format!("mysql://{}@{place}", target.login.user_info());
    let mut jdbc = format!("jdbc:mysql://{place}?{}", target.login.parameters());
    if let Some(ca_file) = target.ca_file {
        uri.push_str(&format!("?ssl-mode=VERIFY_IDENTITY&ssl-ca={}", encoded(ca_file)));
        // Connector/J reads no PEM file, so it verifies with the JVM's truststore.
        jdbc.push_str("&sslMode=VERIFY_IDENTITY");
    }
    Urls { uri, jdbc: Some(jdbc), by_driver: driver_urls(target, &place) }
}

/// No two drivers spell their TLS options alike, and most refuse or ignore the options of the others.
fn driver_urls(target: &Target<'_>, place: &str) -> Vec<(&'static str, String)> {
    let Target { host, login, database, .. } = target;
    let ca_file = encoded(target.ca_file.unwrap_or_default());
    let with_tls = |url: String, query: &str| if target.ca_file.is_some() { format!("{url}?{query}") } else { url };
    let url = |scheme: &str, query: String| with_tls(format!("{scheme}://{}@{place}", login.user_info()), &query);
    let ssl = serde_json::json!({ "ca": target.ca, "verifyIdentity": true });
    let mysql2 = url("mysql", format!("ssl={}", encoded(&ssl.to_string())));
    // This driver decodes only the database.
    let go = format!("{}:{}@tcp({host}:{PORT})/{}", login.username, login.password, encoded(database));
    vec![
        ("PYMYSQL", url("mysql+pymysql", format!("ssl_ca={ca_file}&ssl_check_hostname=true"))),
        ("DJANGO", url("mysql", format!("ssl-ca={ca_file}&ssl_mode=VERIFY_IDENTITY"))),
        // It passes parameters on to mysql2 as strings.
        ("SEQUELIZE", url("mysql", format!("uri={}", encoded(&mysql2)))),
        ("MYSQL2", mysql2),
        ("GO", with_tls(go, "tls=true")),
    ]
}

fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    let mut options = format!("[client]\nhost={}\ndefault-character-set=utf8mb4\n", session.address);
    if let Some(login) = session.login {
        options.push_str(&format!("user={}\npassword={}\n", quoted(login.username), quoted(login.password)));
    }
    if session.has_tls {
        options.push_str(&format!("ssl-mode=VERIFY_CA\nssl-ca={}\n", session.path("ca.crt")));
    }
    let mut mysql = ClientProgram::new("mysql");
    mysql.files.insert("client.cnf".to_owned(), options);
    mysql.command.push(format!("--defaults-file={}", session.path("client.cnf")));
    mysql.command.extend(session.database.map(|database| format!("--database={database}")));
    mysql.command.extend(session.statement.map(|statement| format!("--execute={statement}")));
    mysql.command.extend_from_slice(session.arguments);
    Ok(mysql)
}
