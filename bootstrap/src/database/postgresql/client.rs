//! How applications and `psql` connect.

use super::PORT;
use crate::access::client::{ClientProgram, Session, Target, UnsupportedSession, Urls, encoded};
use crate::profile::security::Security;

pub(super) const SECURITY: Security = Security {
    memory: "1Gi",
    has_users: true,
    declarations: None,
    has_extensions: true,
    has_internode_tls: false,
    has_key_file: false,
    resets_passwords: true,
    reloads_ca: true,
    urls: Some(urls),
    client,
};

fn urls(target: &Target<'_>) -> Urls {
    let place = format!("{}:{PORT}/{}", target.host, encoded(target.database));
    let mut uri = format!("postgresql://{}@{place}", target.login.user_info());
    let mut jdbc = format!("jdbc:postgresql://{place}?{}", target.login.parameters());
    let mut postgres_js = uri.clone();
    if let Some(ca_file) = target.ca_file {
        // It would send `sslrootcert` to the server as a setting.
        postgres_js.push_str("?sslmode=verify-full");
        uri.push_str(&format!("?sslmode=verify-full&sslrootcert={ca_file}"));
        jdbc.push_str(&format!("&sslmode=verify-full&sslrootcert={ca_file}"));
    }
    let options = format!("postgresql://?{}", uri.split_once('?').map_or("", |(_, query)| query));
    // SQLAlchemy passes parameters on as keyword arguments, and asyncpg reads a CA's path only from its `dsn`.
    let asyncpg = format!("postgresql+asyncpg://{}@{place}?dsn={}", target.login.user_info(), encoded(&options));
    Urls { uri, jdbc: Some(jdbc), by_driver: vec![("ASYNCPG", asyncpg), ("POSTGRESJS", postgres_js)] }
}

fn client(session: &Session<'_>) -> Result<ClientProgram, UnsupportedSession> {
    let mut psql = ClientProgram::new("psql");
    psql.set("PGHOST", session.host);
    psql.set("PGHOSTADDR", session.address);
    // As an argument, a name with an equals sign would be read as a connection string.
    psql.set("PGDATABASE", session.database.unwrap_or("postgres"));
    if let Some(login) = session.login {
        psql.set("PGUSER", login.username);
        psql.set("PGPASSWORD", login.password);
    }
    if session.has_tls {
        psql.set("PGSSLMODE", "verify-full");
        psql.set("PGSSLROOTCERT", session.path("ca.crt"));
    }
    psql.command.extend(session.statement.map(|statement| format!("--command={statement}")));
    psql.command.extend_from_slice(session.arguments);
    Ok(psql)
}
