//! Keeps the Secret with the members' certificate in step with the CA's Secret, the spec and the time.

use super::authority::{Authority, Parsed};
use super::secrets::{Secrets, Stored};
use super::{AccessError, issue_time};
use bootstrap::access::Generated;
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
pub(crate) async fn renew(secrets: &Secrets, own_time: SystemTime) -> Result<(), AccessError> {
    let now = issue_time::agreed(secrets, own_time).await?;
    let Some(mut certificates) = Certificates::load(secrets, now).await? else { return Ok(()) };
    certificates.authority.age(now)?;
    match certificates.save(secrets, now).await {
        Err(AccessError::Conflict(_)) => Ok(()),
        result => result,
    }
}

/// The problem, if a certificate that the user provides has expired. All members then fail alike, which looks like a broken network.
pub(crate) fn own_has_expired(mounted: &[Parsed], now: SystemTime) -> Option<String> {
    let expired = mounted.iter().find(|certificate| !certificate.is_generated() && certificate.expires < now)?;
    Some(format!(
        "your certificate expired at {}, so new connections of clients and members fail: renew it in its Secret, and \
         restart no member until then",
        humantime::format_rfc3339_seconds(expired.expires)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::secrets::IfMissing;
    use crate::answered::answered_at;
    use bootstrap::access::AccessSpec;
    use serde_json::Value;
    use std::collections::BTreeMap;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    const DAY: Duration = Duration::from_hours(24);

    /// The Secrets of a cluster, by name.
    #[derive(Default)]
    struct Store(Arc<Mutex<BTreeMap<String, Value>>>);

    impl Store {
        /// Through an API server whose clock shows this time.
        fn at(&self, time: SystemTime) -> Secrets {
            let objects = self.0.clone();
            let client = answered_at(time, move |path, mut sent| {
                let mut objects = objects.lock().unwrap();
                let Some(name) = sent["metadata"]["name"].as_str().map(str::to_owned) else {
                    return objects.get(path.rsplit('/').next().unwrap()).cloned().unwrap_or_default();
                };
                sent["metadata"]["resourceVersion"] = "1".into();
                objects.insert(name, sent.clone());
                sent
            });
            let spec = AccessSpec {
                database: bootstrap::database::DEFAULT.name.to_owned(),
                cluster: "orders".to_owned(),
                headless_service: "orders-members".to_owned(),
                ..AccessSpec::default()
            };
            Secrets::new(&client, "shop", spec, IfMissing::Create).unwrap()
        }

        async fn issued(&self) -> SystemTime {
            let certificates = Certificates::load(&self.at(day(0)), day(0)).await.unwrap().unwrap();
            certificates.leaf().unwrap().issued
        }
    }

    fn day(number: u32) -> SystemTime {
        SystemTime::UNIX_EPOCH + DAY * (20_000 + number)
    }

    #[tokio::test]
    async fn pilot_with_a_far_wrong_clock_changes_no_secret() {
        let store = Store::default();
        renew(&store.at(day(100)), day(100)).await.unwrap();
        let before = store.0.lock().unwrap().clone();
        for (own, text) in [(125, "25days ahead of"), (4000, "ahead of"), (75, "25days behind")] {
            let error = renew(&store.at(day(100)), day(own)).await.unwrap_err();
            assert!(error.to_string().contains(text), "{error}");
        }
        assert_eq!(*store.0.lock().unwrap(), before);
    }

    #[test]
    fn expiry_is_reported_for_the_users_certificate_only() {
        let of = |issuer: &str| Parsed { issuer: issuer.to_owned(), issued: day(0), expires: day(9), names: [].into() };
        assert_eq!(own_has_expired(&[of("shop")], day(8)), None);
        assert_eq!(own_has_expired(&[of("pilotmesh CA 1")], day(10)), None);
        let problem = own_has_expired(&[of("pilotmesh CA 1"), of("shop")], day(10)).unwrap();
        assert!(problem.contains("expired at 2024-10-13T00:00:00Z"), "{problem}");
    }

    #[tokio::test]
    async fn renewal_is_valid_by_both_clocks() {
        let store = Store::default();
        renew(&store.at(day(0)), day(0)).await.unwrap();
        renew(&store.at(day(19)), day(22)).await.unwrap();
        assert_eq!(store.issued().await, day(0));
        renew(&store.at(day(21)), day(24)).await.unwrap();
        assert_eq!(store.issued().await, day(21));
        renew(&store.at(day(45)), day(42)).await.unwrap();
        assert_eq!(store.issued().await, day(42));
    }

    #[tokio::test]
    async fn certificate_that_is_not_valid_yet_is_replaced() {
        let store = Store::default();
        renew(&store.at(day(0)), day(0)).await.unwrap();
        renew(&store.at(day(365)), day(365)).await.unwrap();
        renew(&store.at(day(1)), day(1)).await.unwrap();
        assert_eq!(store.issued().await, day(1));
    }
}
