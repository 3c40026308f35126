//! Passwords and TLS.

use super::operations::use_application_database;
use super::{MySql, address, user};
use crate::database::mysql::pymysql::{Connection, PATIENT, code};
use crate::database::mysql::servers::{APPLICATION, ROOT};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::python::PythonError;
use crate::sandbox::secrets::{self, PILOT_USER, RENEWED_TLS};
use crate::scenario::sandbox::voters::{Inspector, admin, certificates, contacts, eventually, security, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, spares};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const READ_MARKERS: &str = "SELECT * FROM markers.markers";
/// The start of a request for TLS: its length of 32 bytes, its sequence number, and the flags for protocol 4.1 and TLS.
const TLS_REQUEST: [u8; 8] = [32, 0, 0, 1, 0x00, 0x8a, 0, 0];

/// A client tries `root` without a password, as a new data directory has it, all the time while the group forms.
pub(super) async fn form_closed(stage: &mut Stage) -> Result<(), StoryError> {
    security::form_closed::<MySql>(stage, log_in_without_password, code::LOGIN_DENIED).await
}

async fn log_in_without_password(member: SocketAddr, settings: WriterSettings) -> Result<(), PythonError> {
    let root = WriterSettings { role: Some((ROOT.to_owned(), String::new())), ..settings };
    Connection::to_member(member, &root).run("SELECT 1", Duration::from_secs(1)).await.map(drop)
}

async fn check_refused(member: SocketAddr, settings: &WriterSettings, sql: &str, code: i64) -> Result<(), StoryError> {
    let result = Connection::to_member(member, settings).run(sql, PATIENT).await;
    let name = settings.role.as_ref().map(|(name, _)| name);
    let is_refused = result.as_ref().is_err_and(|error| error.has_code(code));
    must(is_refused, format!("{member} answered `{sql}` of {name:?} with {result:?} instead of error {code}"))
}

/// Clients need TLS and a password. The application has only its database, and the pilot reads no user's table.
///
/// The superuser can export to a file.
pub(super) async fn access_is_restricted(stage: &mut Stage) -> Result<(), StoryError> {
    use_application_database(stage).await?;
    MySql::await_clean(stage).await?;
    let root = admin(stage)?;
    let guess = WriterSettings { role: Some((ROOT.to_owned(), "wrong".to_owned())), ..root.clone() };
    let unencrypted = WriterSettings { tls: None, ..root };
    let application = user(stage, APPLICATION)?;
    for member in contacts(stage) {
        check_refused(member, &guess, READ_MARKERS, code::LOGIN_DENIED).await?;
        check_refused(member, &unencrypted, READ_MARKERS, code::TLS_REQUIRED).await?;
        check_refused(member, &application, READ_MARKERS, code::TABLE_DENIED).await?;
        check_refused(member, &user(stage, PILOT_USER)?, READ_MARKERS, code::TABLE_DENIED).await?;
    }
    let primary = address(stage, &MySql::leader(stage).await?)?;
    check_refused(primary, &application, "CREATE DATABASE other", code::DATABASE_DENIED).await?;
    let export = "SET @s = CONCAT('SELECT 7 INTO OUTFILE ', QUOTE(CONCAT(@@secure_file_priv, UUID()))); \
                  PREPARE s FROM @s; EXECUTE s";
    Connection::to_member(primary, &admin(stage)?).execute(export).await?;
    stage.evidence.fact("access", "only with TLS and a password, and only to the user's own tables", true);
    Ok(())
}

/// New passwords in the Secrets take effect on every member without a restart, and the old ones stop working, except the pilot's.
pub(super) async fn passwords_are_changed(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    let before = MySql::await_clean(stage).await?;
    let begun = Instant::now();
    for name in [APPLICATION, PILOT_USER, ROOT] {
        let old = user(stage, name)?;
        secrets::create_password(&stage.sandbox.options().layout, name).map_err(failed)?;
        let new = user(stage, name)?;
        for member in contacts(stage) {
            eventually(async || Connection::to_member(member, &new).execute("SELECT 1").await).await?;
            if name == PILOT_USER {
                // Other pods may still have the last Secret.
                Connection::to_member(member, &old).execute("SELECT 1").await?;
            } else {
                eventually(async || check_refused(member, &old, "SELECT 1", code::LOGIN_DENIED).await).await?;
            }
        }
    }
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "by a new password")?;
    stage.evidence.step("three passwords changed", begun.elapsed(), None, "on every member, without a restart");
    writer::write(stage).await
}

pub(super) async fn secrets_change_degraded(stage: &mut Stage) -> Result<(), StoryError> {
    spares::secrets_change_degraded::<MySql>(stage, &[APPLICATION, PILOT_USER, ROOT], served).await
}

pub(super) async fn certificate_is_reloaded(stage: &mut Stage) -> Result<(), StoryError> {
    let pids = MySql::await_clean(stage).await?.pids_but("");
    let renewed = secrets::certificate(&stage.sandbox.options().layout, RENEWED_TLS).map_err(failed)?;
    let expected = CertificateDer::from_pem_slice(renewed.certificate.as_bytes()).map_err(failed)?;
    certificates::mount(stage, &renewed)?;
    for member in contacts(stage) {
        eventually(async || {
            must(served(stage, member).await? == expected, format!("{member} has the old certificate"))
        })
        .await?;
    }
    MySql::await_clean(stage).await?.must_run(&pids, "by the new certificate")?;
    stage.evidence.fact("certificate renewed", "served by every member, without a restart", true);
    Ok(())
}

/// A server's certificate. In MySQL's protocol, TLS begins after the server's greeting.
async fn served(stage: &Stage, member: SocketAddr) -> Result<CertificateDer<'static>, StoryError> {
    let tls = admin(stage)?.tls.ok_or_else(|| failed("the sandbox has no TLS"))?;
    let (connector, name) = tls.connector()?;
    let handshake = async {
        let mut stream = TcpStream::connect(member).await?;
        let length = stream.read_u32_le().await? & 0x00ff_ffff;
        stream.read_exact(&mut vec![0; length as usize]).await?;
        let mut request = TLS_REQUEST.to_vec();
        request.resize(36, 0);
        stream.write_all(&request).await?;
        connector.connect(name, stream).await
    };
    let stream = tokio::time::timeout(PATIENT, handshake).await.map_err(failed)?.map_err(failed)?;
    let first = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
    first.cloned().ok_or_else(|| failed(format!("{member} sent no certificate")))
}
