//! Passwords and TLS.

use super::clients::use_application_database;
use super::{MARKERS, Postgres, Starts, user};
use crate::database::postgresql::servers::{APPLICATION, SUPERUSER};
use crate::database::postgresql::sql::{PATIENT, Target};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::secrets::{self, PILOT_USER, RENEWED_TLS};
use crate::scenario::sandbox::voters::{Inspector, admin, certificates, contacts, eventually, writer};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, spares};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_postgres::error::SqlState;

/// The message SSLRequest: its length, and its code.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// Checks that this user cannot read the superuser's table, for this reason.
async fn check_denied(member: SocketAddr, settings: &WriterSettings, state: &SqlState) -> Result<(), StoryError> {
    let result = Target::member(member, settings).client().run(&format!("TABLE {MARKERS}"), PATIENT).await.map(drop);
    let name = settings.role.as_ref().map(|(name, _)| name);
    let is_denied = result.as_ref().is_err_and(|error| error.is(state));
    must(is_denied, format!("{member} answered {name:?} with {result:?} instead of SQLSTATE {}", state.code()))
}

/// Clients need TLS and a password. Neither the application nor the pilot reads another user's table.
pub(super) async fn access_is_restricted(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    use_application_database(stage).await?;
    let guess = Some((SUPERUSER.to_owned(), "guess".to_owned()));
    let attempts = [
        (WriterSettings { role: guess, ..admin(stage)? }, SqlState::INVALID_PASSWORD),
        (WriterSettings { tls: None, ..admin(stage)? }, SqlState::INVALID_AUTHORIZATION_SPECIFICATION),
        (user(stage, APPLICATION)?, SqlState::INSUFFICIENT_PRIVILEGE),
        (user(stage, PILOT_USER)?, SqlState::INSUFFICIENT_PRIVILEGE),
    ];
    for member in contacts(stage) {
        for (settings, state) in &attempts {
            check_denied(member, settings, state).await?;
        }
    }
    let unencrypted = "SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE NOT ssl";
    super::primary(stage)?.must_return(unencrypted, "0").await?;
    stage.evidence.fact("access", "clients and standbys need TLS and a password, and read only their own tables", true);
    Ok(())
}

/// New passwords in the Secrets replace the old ones on every member, without a restart.
pub(super) async fn passwords_are_changed(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    Postgres::await_clean(stage).await?;
    let starts = Starts::read(stage).await?;
    for name in [APPLICATION, PILOT_USER, SUPERUSER] {
        let former = user(stage, name)?;
        secrets::create_password(&stage.sandbox.options().layout, name).map_err(failed)?;
        for member in contacts(stage) {
            let client = Target::member(member, &user(stage, name)?).client();
            eventually(async || client.must_return("SELECT current_user", name).await).await?;
            check_denied(member, &former, &SqlState::INVALID_PASSWORD).await?;
        }
    }
    Postgres::await_clean(stage).await?;
    starts.check_unchanged(stage, "a new password").await?;
    stage.evidence.fact("three passwords changed", "on every member, without a restart", true);
    writer::write(stage).await
}

pub(super) async fn secrets_change_degraded(stage: &mut Stage) -> Result<(), StoryError> {
    let served = async |stage: &Stage, member: SocketAddr| {
        let chain = tokio::time::timeout(PATIENT, served_chain(member, &admin(stage)?)).await.map_err(failed)?;
        chain.map_err(failed)?.into_iter().next().ok_or_else(|| failed(format!("{member} sent no certificate")))
    };
    spares::secrets_change_degraded::<Postgres>(stage, &[APPLICATION, PILOT_USER, SUPERUSER], served).await
}

pub(super) async fn certificate_is_reloaded(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let starts = Starts::read(stage).await?;
    let renewed = secrets::certificate(&stage.sandbox.options().layout, RENEWED_TLS).map_err(failed)?;
    certificates::mount(stage, &renewed)?;
    let leaf = CertificateDer::from_pem_slice(renewed.certificate.as_bytes()).map_err(failed)?;
    let settings = admin(stage)?;
    eventually(async || {
        for member in contacts(stage) {
            let chain = tokio::time::timeout(PATIENT, served_chain(member, &settings)).await.map_err(failed)?;
            must(chain.map_err(failed)?.first() == Some(&leaf), format!("{member} serves the old certificate"))?;
        }
        Ok(())
    })
    .await?;
    starts.check_unchanged(stage, "the new certificate").await?;
    stage.evidence.fact("certificate renewed", "served by every member, without a restart", true);
    Ok(())
}

async fn served_chain(member: SocketAddr, settings: &WriterSettings) -> io::Result<Vec<CertificateDer<'static>>> {
    let tls = settings.tls.as_ref().ok_or_else(|| io::Error::other("the sandbox has no TLS"))?;
    let (connector, name) = tls.connector().map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(member).await?;
    stream.write_all(&SSL_REQUEST).await?;
    if stream.read_u8().await? != b'S' {
        return Err(io::Error::other(format!("{member} refuses TLS")));
    }
    let stream = connector.connect(name, stream).await?;
    Ok(stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec())
}
