//! Creates the copy of a database, and loads it with this image's `pg_dump` and `pg_restore`.

use super::marks;
use super::sides::{self, Database, PREFIX, keywords, major};
use crate::access::{DATABASE, SUPERVISOR};
use crate::container::binaries::Binaries;
use crate::container::restore::load::{first_error, run_pipe};
use crate::sql::{Connection, Row, identifier, literal, session_options};
use bootstrap::database::postgresql::PORT;
use driver_core::internal::import::{Failure, Outcome, name_is_taken};
use std::convert::Infallible;
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Child;

/// The columns that only some versions have are read from JSON.
const DEFINITION: &str = "SELECT pg_encoding_to_char(encoding), datcollate, datctype, j->>'datlocprovider', \
    coalesce(j->>'datlocale', j->>'daticulocale'), j->>'daticurules', pg_get_userbyid(datdba) \
    FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()";
const INVALID_PARAMETER: &str = "22023";

/// A blocker if the image lacks the database's locale. Another one would change the order of text.
pub(super) async fn missing_locale(source: &Connection, target: &Connection) -> Outcome<Option<String>> {
    let row = source.row(DEFINITION).await?;
    for locale in [row.text(1), row.text(2)] {
        match target.execute(&format!("SELECT set_config('lc_time', {}, true)", literal(locale))).await {
            Err(error) if error.code() == Some(INVALID_PARAMETER) => {
                return Ok(Some(format!(
                    "the locale {locale} is not in this cluster's image: use an image that has it"
                )));
            }
            result => result?,
        }
    }
    Ok(None)
}

fn locale_clauses(row: &Row) -> String {
    let [encoding, collate, ctype, locale] = [0, 1, 2, 4].map(|column| literal(row.text(column)));
    let provider = match row.text(3) {
        "i" => format!("icu ICU_LOCALE {locale}"),
        "b" => format!("builtin BUILTIN_LOCALE {locale}"),
        _ => "libc".to_owned(),
    };
    let rules = row.get(5).map(|rules| format!("ICU_RULES {}", literal(rules))).unwrap_or_default();
    format!("ENCODING {encoding} LC_COLLATE {collate} LC_CTYPE {ctype} LOCALE_PROVIDER {provider} {rules}")
}

pub(super) async fn create_database(database: &Database<'_>, source: &Connection) -> Outcome {
    if database.connection_limit().await?.is_some() {
        return Err(Failure::Refused(name_is_taken(database.target_name)));
    }
    let row = source.row(DEFINITION).await?;
    let create = format!(
        "CREATE DATABASE {} TEMPLATE template0 CONNECTION LIMIT 0 OWNER {} {}",
        identifier(database.target_name),
        identifier(row.text(6)),
        locale_clauses(&row)
    );
    let target = sides::target(database.launch, DATABASE).await?;
    target.execute(&create).await?;
    Ok(marks::set(&target, database.target_name).await?)
}

/// Creates the slot, and returns the snapshot at its start. That stays valid while the process lives.
async fn create_slot(database: &Database<'_>, binaries: &Binaries, major: u32) -> Outcome<(Child, String)> {
    let failed = |error: io::Error| Failure::Transient(format!("cannot run psql: {error}"));
    let mut command = binaries.command("psql");
    command
        .args(["-XAtqw", "--set=ON_ERROR_STOP=1", "--dbname"])
        .arg(database.tool_conninfo()? + "replication=database");
    let no_limit = if major >= 17 { "-c transaction_timeout=0" } else { "" };
    command.env(
        "PGOPTIONS",
        format!("-c idle_in_transaction_session_timeout=0 -c statement_timeout=0 -c lock_timeout=1min {no_limit}"),
    );
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(failed)?;
    let options = if major >= 17 { "(SNAPSHOT 'export', FAILOVER true)" } else { "EXPORT_SNAPSHOT" };
    let mut line = String::new();
    if let (Some(input), Some(output)) = (&mut child.stdin, &mut child.stdout) {
        let create = format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {options};\n", database.feed);
        input.write_all(create.as_bytes()).await.map_err(failed)?;
        BufReader::new(output).read_line(&mut line).await.map_err(failed)?;
    }
    if let Some(snapshot) = line.split('|').nth(2) {
        return Ok((child, snapshot.to_owned()));
    }
    let error = first_error(&child.wait_with_output().await.map_err(failed)?);
    Err(Failure::Transient(format!(
        "cannot create a slot on the source ({error}): end its long or prepared transactions"
    )))
}

pub(super) async fn load(database: &Database<'_>, source: &Connection) -> Outcome {
    let Database { launch, call, name, .. } = *database;
    let binaries = Binaries::installed(launch).await?;
    let target = database.target().await?;
    let own = target.row("SELECT current_setting('server_encoding'), current_user").await?;

    let mut dump = binaries.command("pg_dump");
    dump.args([
        "--format=custom",
        "--compress=0",
        "--no-password",
        "--quote-all-identifiers",
        "--lock-wait-timeout=30s",
    ]);
    dump.args(["--no-subscriptions", "--no-publications", "--encoding", own.text(0)]);
    dump.arg(format!("--exclude-schema={PREFIX}*")).arg("--dbname").arg(database.tool_conninfo()?);
    dump.env("PGOPTIONS", "-c lc_monetary=C");
    let mut slot = None;
    if call.import.survey.online {
        let (_, snapshot) = slot.insert(create_slot(database, &binaries, major(source).await?).await?);
        dump.args(["--snapshot", snapshot]);
    }

    let mut restore = binaries.command("pg_restore");
    // A socket's path has a limit that the directory's own may exceed.
    restore.current_dir(launch.access.private_directory());
    let local = [
        ("host", "/proc/self/cwd"),
        ("port", &PORT.to_string()),
        ("user", SUPERVISOR),
        ("dbname", database.target_name),
    ];
    restore.args(["--exit-on-error", "--no-tablespaces", "--no-password", "--role", own.text(1)]);
    restore.arg("--dbname").arg(keywords(&local));
    let options = crate::dialect::tool_options(major(&target).await?, &session_options(true));
    restore.env("PGOPTIONS", format!("{options} -c lc_monetary=C"));

    let failure = tokio::select! {
        failure = run_pipe(dump, restore) => failure?,
        Err(failure) = report_progress(database, &target) => return Err(failure),
    };
    drop(slot);
    if let Some(error) = failure {
        // After a restart or a failover, another attempt may succeed.
        source.execute("SELECT 1").await?;
        target.execute("SELECT 1").await?;
        let message = format!("cannot copy {name:?} ({error})");
        if ["connection", "timeout", "PQgetCopyData"].iter().any(|word| error.contains(word)) {
            return Err(Failure::Transient(message));
        }
        return Err(Failure::Refused(format!("{message}: correct that object on the source")));
    }
    Ok(target.execute("ANALYZE").await?)
}

async fn report_progress(database: &Database<'_>, target: &Connection) -> Outcome<Infallible> {
    let names: Vec<String> = database.call.import.source.target_names().map(literal).collect();
    let query = format!("SELECT sum(pg_database_size(oid)) FROM pg_database WHERE datname IN ({})", names.join(", "));
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        database.call.progress(target.row(&query).await?.number(0).unwrap_or_default());
    }
}
