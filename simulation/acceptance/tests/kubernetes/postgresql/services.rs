//! An application in the namespace, which uses the write and read Services, and the binding's list of members.

use super::client::Postgres;
use crate::Outcome;
use crate::site::Site;
use crate::voters::application::{self, CONNECTIONS};
use crate::voters::{Inspector, SET, eventually};
use simulation::scenario::must;

const WRITE: &str = "CREATE TABLE IF NOT EXISTS visits (); INSERT INTO visits DEFAULT VALUES; \
                     SELECT host(inet_server_addr())";
const READ: &str = "SELECT pg_is_in_recovery() FROM visits LIMIT 1";

pub(super) async fn check(site: &Site) -> Outcome {
    application::start_pod(site, "PGPASSWORD")?;
    let primary = site.address_of(&Postgres::leader(site).await?)?.to_string();
    let write_service = binding(site, "uri")?;
    let all_members = binding(site, "members-uri")?;
    let read_service = format!("host={SET}-read.{}.svc", site.cluster.namespace);
    eventually(|| {
        check_answer(site, &all_members, "verify-full", WRITE, &primary)?;
        for _ in 0..CONNECTIONS {
            check_answer(site, &write_service, "verify-full", WRITE, &primary)?;
            // The certificate does not name this Service.
            check_answer(site, &read_service, "verify-ca", READ, "t")?;
        }
        Ok(())
    })
    .await?;
    application::delete_pod(site)
}

fn binding(site: &Site, key: &str) -> Result<String, String> {
    let template = format!("-ogo-template={{{{index .data \"{key}\" | base64decode}}}}");
    site.cluster.kubectl(&["get", "secret", &format!("{SET}-binding"), &template])
}

fn check_answer(site: &Site, server: &str, verification: &str, sql: &str, expected: &str) -> Outcome {
    let mode = format!("PGSSLMODE={verification}");
    let mut command = vec!["env", mode.as_str(), "PGSSLROOTCERT=/tls/ca.crt", "PGCONNECT_TIMEOUT=5"];
    command.extend(["PGUSER=shop", "PGDATABASE=shop", "psql", "-XAtqw", "-c", sql, server]);
    let answer = application::run(site, &command)?;
    must(answer == expected, format!("{server} answers {answer:?} instead of {expected:?} to {sql}"))
}
