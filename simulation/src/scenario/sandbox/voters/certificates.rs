//! Certificates that change while the members run.

use super::{Inspector, admin, contacts, eventually};
use crate::sandbox::certificates::Secret;
use crate::sandbox::client::Rest;
use crate::sandbox::secrets::{RENEWED_TLS, TLS, certificate, secret};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::time::Instant;

pub(crate) async fn certificate_is_reloaded<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, begun) = (D::await_clean(stage).await?, Instant::now());
    let renewed = certificate(&stage.sandbox.options().layout, RENEWED_TLS).map_err(failed)?;
    mount(stage, &renewed)?;
    await_served(stage, &renewed).await?;
    D::await_clean(stage).await?.must_run(&before.pids_but(""), "by the new certificate")?;
    stage.evidence.step("certificate renewed", begun.elapsed(), None, "served by every member, without a restart");
    Ok(())
}

pub(crate) fn mount(stage: &Stage, entries: &Secret) -> Result<(), StoryError> {
    entries.mount(&secret(&stage.sandbox.options().layout, TLS)).map_err(failed)
}

/// Waits until every member presents this Secret's certificate.
pub(crate) async fn await_served(stage: &Stage, entries: &Secret) -> Result<(), StoryError> {
    let expected = CertificateDer::from_pem_slice(entries.certificate.as_bytes()).map_err(failed)?;
    let settings = admin(stage)?;
    for member in contacts(stage) {
        eventually(async || {
            let served = Rest::new(&[member], &settings).server_certificate().await?;
            must(served == *expected, format!("{member} serves the old certificate"))
        })
        .await?;
    }
    Ok(())
}
