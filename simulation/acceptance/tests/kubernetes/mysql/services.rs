//! An application in the namespace, which uses the write and read Services.

use super::client::MySql;
use crate::Outcome;
use crate::site::Site;
use crate::voters::application::{self, CONNECTIONS};
use crate::voters::{Inspector, SET, eventually};
use simulation::scenario::must;

pub(super) async fn check(site: &Site) -> Outcome {
    application::start_pod(site, "MYSQL_PWD")?;
    let primary = MySql::leader(site).await?;
    let write = "CREATE TABLE IF NOT EXISTS visits (id SERIAL); INSERT INTO visits VALUES (); SELECT @@hostname";
    eventually(|| {
        for _ in 0..CONNECTIONS {
            let writer = run(site, SET, "VERIFY_IDENTITY", write)?;
            must(writer == primary, format!("the write Service leads to {writer} instead of {primary}"))?;
            // The certificate does not name this Service.
            let reader = run(site, &format!("{SET}-read"), "VERIFY_CA", "SELECT @@hostname FROM visits LIMIT 1")?;
            must(reader.starts_with(SET) && reader != primary, format!("the read Service leads to {reader:?}"))?;
        }
        Ok(())
    })
    .await?;
    application::delete_pod(site)
}

fn run(site: &Site, service: &str, verification: &str, sql: &str) -> Result<String, String> {
    let host = format!("--host={service}.{}.svc", site.cluster.namespace);
    let mode = format!("--ssl-mode={verification}");
    let command = ["mysql", &host, &mode, "--ssl-ca=/tls/ca.crt", "--connect-timeout=5", "-ushop", "-BNe", sql, "shop"];
    application::run(site, &command)
}
