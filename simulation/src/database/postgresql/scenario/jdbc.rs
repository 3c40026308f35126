//! pgJDBC as the application's user, with a URL that lists several members.

use super::user;
use crate::database::postgresql::servers::{APPLICATION, APPLICATION_DATABASE};
use crate::sandbox::distribution::{FetchError, prerequisites};
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{Stage, StoryError, failed};
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use tokio::process::Command;

const VERSION: &str = "42.7.15";
const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy";
const PROGRAM: &str = "ServerAddress.java";

/// A JDK, and a directory with the driver and a program that uses it.
pub(super) struct Jdbc {
    java: PathBuf,
    directory: PathBuf,
}

impl Jdbc {
    pub(super) async fn fetch(stage: &Stage) -> Result<Self, StoryError> {
        let java = prerequisites::check().map_err(|missing| failed(FetchError::Missing { missing }))?;
        let directory = stage.sandbox.options().layout.root().join("jdbc");
        fs::create_dir_all(&directory).map_err(failed)?;
        fs::write(directory.join(PROGRAM), include_str!("ServerAddress.java")).map_err(failed)?;
        let mut maven = Command::from(prerequisites::maven().map_err(failed)?);
        maven.args(["-B", "-q", COPY, "-DoutputDirectory=."]);
        maven.arg(format!("-Dartifact=org.postgresql:postgresql:{VERSION}"));
        run_to_end(maven.current_dir(&directory)).await?;
        Ok(Self { java, directory })
    }

    /// The IP address of the primary that the driver finds among these hosts.
    pub(super) async fn find_primary(&self, stage: &Stage, hosts: &[SocketAddr]) -> Result<String, StoryError> {
        let (name, password) = user(stage, APPLICATION)?.role.ok_or_else(|| failed("the application has no user"))?;
        let hosts: Vec<String> = hosts.iter().map(SocketAddr::to_string).collect();
        let url = format!("jdbc:postgresql://{}/{APPLICATION_DATABASE}?targetServerType=primary", hosts.join(","));
        let mut java = Command::new(&self.java);
        java.arg("-cp").arg(format!("postgresql-{VERSION}.jar")).arg(PROGRAM).arg(url);
        java.env("PGUSER", name).env("PGPASSWORD", password);
        let printed = run_to_end(java.current_dir(&self.directory)).await?;
        Ok(String::from_utf8_lossy(&printed).trim().to_owned())
    }
}
