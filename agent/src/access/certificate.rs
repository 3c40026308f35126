//! Keeps the Secret with the members' certificate in step with the CA's Secret, the spec and the time.

use super::AccessError;
use super::authority::{Authority, Parsed};
use super::secrets::{Secrets, Stored};
use bootstrap::internal::Generated;
use std::time::SystemTime;

/// The pod annotation with the CA of the certificate that the pod has mounted.
pub(crate) const MOUNTED_ISSUER: &str = "pilotmesh.io/certificate-issuer";

/// Both Secrets as they were read.
pub(crate) struct Certificates {
    /// A caller may change it before [`Self::save`].
    pub(crate) authority: Authority,
    authority_secret: Stored,
    leaf_secret: Stored,
}

impl Certificates {
    /// `None` if the user has put a certificate of their own under the generated one's name.
    pub(crate) async fn load(secrets: &Secrets, now: SystemTime) -> Result<Option<Self>, AccessError> {
        // In this order, a certificate of an outdated CA cannot overwrite a newer one.
        let leaf_secret = secrets.read(&Generated::Certificate.name(&secrets.spec.cluster)).await?;
        if Parsed::of(leaf_secret.text("tls.crt")).is_some_and(|leaf| !leaf.is_generated()) {
            return Ok(None);
        }
        let stored = secrets.read(&Generated::Authority.name(&secrets.spec.cluster)).await?;
        let authority = if stored.exists() {
            let [key, certificate, previous, link] =
                ["ca.key", "ca.crt", "previous.crt", "link.crt"].map(|entry| stored.text(entry).to_owned());
            Authority { key, certificate, previous, link }
        } else {
            Authority { previous: leaf_secret.text("ca.crt").to_owned(), ..Authority::new(now)? }
        };
        Ok(Some(Self { authority, authority_secret: stored, leaf_secret }))
    }

    pub(crate) fn leaf(&self) -> Option<Parsed> {
        Parsed::of(self.leaf_secret.text("tls.crt"))
    }

    pub(crate) fn root(&self) -> Result<Parsed, AccessError> {
        let root = Parsed::of(&self.authority.certificate).filter(Parsed::is_generated);
        root.ok_or_else(|| self.authority_secret.invalid("ca.crt"))
    }

    fn needs_leaf(&self, secrets: &Secrets, now: SystemTime) -> Result<bool, AccessError> {
        let root = self.root()?;
        let Some(leaf) = self.leaf() else { return Ok(true) };
        let link = &self.authority.link;
        let chain = self.leaf_secret.text("tls.crt");
        let is_current =
            leaf.issuer == root.issuer && chain.matches("BEGIN").count() == 1 + link.matches("BEGIN").count();
        // Without a link, clients get the rest of the certificate's life to learn of the new CA.
        let may_stay = self.authority.is_rotating() && link.is_empty();
        Ok(!(is_current || may_stay)
            || leaf.is_due(&secrets.spec.host_names(&secrets.namespace), secrets.spec.lifetime(), now))
    }

    /// Writes the CA, and then a new certificate if one is due. The next call finishes an interrupted one.
    pub(crate) async fn save(self, secrets: &Secrets, now: SystemTime) -> Result<(), AccessError> {
        let spec = &secrets.spec;
        let mut entries = vec![("ca.crt", self.authority.bundle())];
        if self.needs_leaf(secrets, now)? {
            let leaf =
                self.authority.issue(&spec.cluster, &spec.host_names(&secrets.namespace), spec.lifetime(), now)?;
            entries.extend([("tls.crt", leaf.certificate + &self.authority.link), ("tls.key", leaf.key)]);
        }
        let Authority { key, certificate, previous, link } = self.authority;
        let own = vec![("ca.key", key), ("ca.crt", certificate), ("previous.crt", previous), ("link.crt", link)];
        secrets.write(self.authority_secret, own).await?;
        secrets.write(self.leaf_secret, entries).await
    }
}

/// Does whatever is due. A conflict means that another pilot is doing the same.
pub(crate) async fn renew(secrets: &Secrets, now: SystemTime) -> Result<(), AccessError> {
    let Some(mut certificates) = Certificates::load(secrets, now).await? else { return Ok(()) };
    certificates.authority.age(now)?;
    match certificates.save(secrets, now).await {
        Err(AccessError::Conflict(_)) => Ok(()),
        result => result,
    }
}
