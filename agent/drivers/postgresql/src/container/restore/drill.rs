//! A drill: the staging of a whole restore, followed by integrity checks and the user's queries.

use super::{integrity, refused, replay, whole};
use crate::access::DATABASE;
use crate::backup::handover::{ORDER, Order, drill_staging};
use crate::container::private::{PrivateServer, READER};
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{SqlError, identifier};
use driver_core::backup::drill;
use driver_core::backup::drill::{Query, Verdict};
use driver_core::backup::staging::Staging;

/// What a private server takes, with a margin.
const MEMORY: u64 = 128 << 20;
/// Keeps a query from reaching another server, also through a view or a partition.
const DISCONNECT: &str = "UPDATE pg_foreign_data_wrapper SET fdwhandler = 0; \
    UPDATE pg_proc SET proacl = '{}' WHERE probin LIKE '%dblink'";
const BEGIN: &str = "SET search_path = public; BEGIN READ ONLY";

pub(super) fn plan() -> Result<(), TaskError> {
    drill::require_memory(MEMORY).map_err(TaskError::Backup)
}

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let staging = drill_staging(&launch.files);
    drill::supervise(&staging, async |queries| rehearse(launch, &staging, &queries).await)
        .await
        .map_err(TaskError::Backup)
}

async fn rehearse(launch: &Launch, staging: &Staging<'_>, queries: &[Query]) -> Result<Vec<String>, TaskError> {
    let order: Order = staging.load(ORDER).map_err(failed("read the order in", &staging.directory()))?;
    let mut server = replay::recover(launch, staging.kind(), order.end()).await?;
    let examined = examine(launch, &server, queries).await;
    let relations = server.checked(examined).await?;
    let binaries = server.binaries.clone();
    server.stop().await?;
    Ok(vec![relations, integrity::check_pages(launch, &binaries, &staging.data()).await?])
}

async fn examine(launch: &Launch, server: &PrivateServer, queries: &[Query]) -> Result<String, TaskError> {
    whole::prepare(launch, server).await?;
    let note = integrity::check_databases(server).await?;
    // A superuser could run programs and write files, even in a read-only transaction.
    server.client.execute(&format!("CREATE ROLE {READER} LOGIN BYPASSRLS IN ROLE pg_read_all_data")).await?;
    for query in queries {
        query.judge(ask(server, query)).await.map_err(refused)?;
    }
    Ok(note)
}

async fn ask(server: &PrivateServer, query: &Query) -> Result<Verdict, SqlError> {
    let (database, text) = query.split();
    let database = database.unwrap_or(DATABASE);
    let name = identifier(database);
    let admit = format!("GRANT CONNECT ON DATABASE {name} TO {READER}; ALTER DATABASE {name} CONNECTION LIMIT -1");
    server.client.execute(&admit).await?;
    server.connect(database).await?.execute(DISCONNECT).await?;

    let reader = server.connect_reader(database).await?;
    reader.execute(BEGIN).await?;
    reader.execute_one(&format!("DECLARE answer NO SCROLL CURSOR FOR {text}")).await?;
    let first = reader.rows("FETCH 1 FROM answer").await?.pop();
    // A later row may raise an error.
    reader.execute("MOVE ALL IN answer").await?;
    Ok(first.map_or(Verdict::Empty, |row| Verdict::of_value(row.get(0))))
}
