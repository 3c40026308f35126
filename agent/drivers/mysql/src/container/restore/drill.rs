//! A drill: the staging of a whole restore, followed by integrity checks and the user's queries.

use super::{examine, explain, refused};
use crate::access::generated_password;
use crate::accounts;
use crate::backup::catalog::{Catalog, Kind, Name};
use crate::backup::handover::{ORDER, Order};
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed, memory};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier};
use driver_core::backup::drill;
use driver_core::backup::drill::{KIND, Query, Verdict};
use driver_core::backup::staging::Staging;
use driver_core::credentials::Credentials;
use driver_core::server_text::withhold;
use protocol::backup::Failure;
use protocol::cause::bad_data;

/// The account that runs the queries. It exists only in the copy.
const READER: &str = "pilotmesh_drill";
/// The copy must not reach another server, and no role may give the reader further privileges.
const OPTIONS: [&str; 3] = ["--loose-federated=OFF", "--mandatory-roles=", "--init-connect="];
/// Each kind of extension, with the queries for those that the data lists and for those that the server has loaded.
const EXTENSIONS: [(&str, &str, &str); 2] = [
    ("plugin", "SELECT name FROM mysql.plugin", "SELECT PLUGIN_NAME FROM information_schema.PLUGINS"),
    ("function", "SELECT name FROM mysql.func", "SELECT UDF_NAME FROM performance_schema.user_defined_functions"),
];
const REPAIR: &str = "check the member that took the backup, repair or replace it, and take a new backup";

pub(super) async fn plan(launch: &Launch) -> Result<(), TaskError> {
    memory::require(launch, KIND, memory::TO_RESTORE).await
}

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let staging = launch.files.staging(KIND);
    drill::supervise(&staging, async |queries| rehearse(launch, &staging, &queries).await)
        .await
        .map_err(TaskError::Backup)
}

async fn rehearse(launch: &Launch, staging: &Staging<'_>, queries: &[Query]) -> Result<Vec<String>, TaskError> {
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &staging.directory()))?;
    let mut server = PrivateServer::start(launch, KIND, &OPTIONS.map(str::to_owned)).await?;
    let examined = examine(launch, staging, &order, &mut server.client).await;
    server.checked(examined).await?;
    check_extensions(&mut server.client).await?;

    let catalog = Catalog::read(&mut server.client).await?;
    let mut tables = 0;
    for table in catalog.of_kind(Kind::Table).filter(|table| table.other_engine.is_none()) {
        let checked = check_table(&mut server.client, &table.at).await;
        server.checked(checked).await.map_err(|error| Failure::from(error).about(format!("table {}", table.at)))?;
        tables += 1;
    }

    let reader = Credentials { username: READER.to_owned(), password: generated_password(&rand::random::<[u8; 16]>()) };
    for statement in accounts::reader(&reader) {
        server.client.execute(&statement).await?;
    }
    server.client.execute("SET GLOBAL super_read_only = ON, offline_mode = OFF").await?;
    for query in queries {
        query.judge(ask(&server, &reader, query)).await.map_err(refused)?;
    }
    server.kill().await;
    Ok(vec![format!("CHECK TABLE passed {tables} tables")])
}

/// The server starts without a library that is missing, and only logs that.
async fn check_extensions(client: &mut Connection) -> Result<(), TaskError> {
    for (kind, listed, loaded) in EXTENSIONS {
        let loaded = client.rows(loaded).await?;
        for row in client.rows(listed).await? {
            let name = row.text(0);
            if !loaded.iter().any(|other| other.text(0).eq_ignore_ascii_case(name)) {
                return Err(refused(format!(
                    "the backup needs the {kind} {name:?}, which this image cannot load: use an image that has it, or \
                     uninstall it and take a new backup"
                )));
            }
        }
    }
    Ok(())
}

async fn check_table(client: &mut Connection, table: &Name) -> Result<(), TaskError> {
    let unreadable = |error| explain(error, "cannot read it", REPAIR);
    let report = client.rows(&format!("CHECK TABLE {}", table.quoted())).await.map_err(unreadable)?;
    if report.last().is_none_or(|status| status.text(3) != "OK") {
        let fault = withhold(report.first().map_or("no result", |row| row.text(3)));
        return Err(bad_data(format!("it is corrupt ({fault}): {REPAIR}")).into());
    }
    // CHECK TABLE does not read the pages of long values.
    let sum = client.row(&format!("CHECKSUM TABLE {}", table.quoted())).await.map_err(unreadable)?;
    if sum.is_none_or(|row| row.get(1).is_none()) {
        return Err(bad_data(format!("it has a corrupt row: {REPAIR}")).into());
    }
    Ok(())
}

async fn ask(server: &PrivateServer, reader: &Credentials, query: &Query) -> Result<Verdict, SqlError> {
    let (database, text) = query.split();
    let mut session = server.connect_as(reader).await?;
    if let Some(database) = database {
        session.execute(&format!("USE {}", identifier(database))).await?;
    }
    session.execute("SET SESSION sql_mode = DEFAULT, max_execution_time = 0").await?;
    let first = session.first_of_one(text).await?;
    session.close().await;
    Ok(first.map_or(Verdict::Empty, |row| Verdict::of_value(row.get(0))))
}
