//! Whether the pilot's account may do all that pilots do: asked once at the start, so that a missing right is named then, and not
//! on the day when it is needed.

use bootstrap::database::Profile;
use bootstrap::rights::{Access, Right, Rule, WATCH, rules};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::api::PostParams;
use policies::world::Kept;
use std::fmt::Write;
use std::time::Duration;

/// Where the API does not answer it is asked again after this.
const AGAIN: Duration = Duration::from_secs(60);

/// Whose rights they are.
pub(super) struct Account {
    pub(super) client: kube::Client,
    pub(super) profile: &'static Profile,
    pub(super) namespace: String,
    pub(super) set: String,
    pub(super) document: Option<Kept>,
    /// It is in a further rack. A pilot of the first learns of racks only when it coordinates, and tells then what it is refused.
    pub(super) racks: bool,
}

impl Account {
    /// Names the rights that are missing in the log, as soon as the API can tell.
    pub(super) async fn check(self) {
        loop {
            match self.missing().await {
                Ok(None) => return tracing::debug!("the pilot's ServiceAccount has all required RBAC permissions"),
                Ok(Some(missing)) => return tracing::warn!("{missing}"),
                // One that does not know such questions never will.
                Err(kube::Error::Api(status)) if status.code < 500 && status.code != 429 => {
                    return tracing::debug!(%status, "cannot check RBAC permissions: SelfSubjectAccessReview was refused");
                }
                Err(error) => tracing::debug!(%error, "cannot check RBAC permissions yet, retrying"),
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    /// The rights that the account does not have, with what needs them and the remedy.
    async fn missing(&self) -> Result<Option<String>, kube::Error> {
        let reviews = kube::Api::<SelfSubjectAccessReview>::all(self.client.clone());
        let mut told = String::new();
        for (rule, verbs) in rules(self.document, self.racks) {
            let named = rule.objects(&self.set);
            for name in named.iter().map(Some).chain(named.is_empty().then_some(None)) {
                let mut refused = Vec::new();
                for &verb in verbs.iter().filter(|verb| **verb != WATCH) {
                    let answer = reviews.create(&PostParams::default(), &self.question(rule, verb, name)).await?;
                    if answer.status.is_some_and(|status| !status.allowed) {
                        refused.push(verb);
                    }
                }
                if !refused.is_empty() {
                    let object = name.map(|name| format!(" {name}")).unwrap_or_default();
                    let why = rule.why(self.profile).replace('\n', " ");
                    // A String takes whatever it is given.
                    let _ = write!(told, "\n  {} {}{object}: {why}", refused.join(", "), rule.resource(self.profile));
                }
            }
        }
        // A Role without the document's rights, or a binding of another account, would take rights away.
        let document = self.document.map(|kept| format!(" --document={}", kept.word())).unwrap_or_default();
        let racks = if self.racks { " --racks" } else { "" };
        let database = self.profile.rbac_argument();
        let rbac = format!(
            "pilot rbac {} -n {}{database}{document}{racks} --service-account ACCOUNT",
            self.set, self.namespace
        );
        Ok((!told.is_empty()).then(|| {
            format!(
                "the pilot's ServiceAccount lacks RBAC permissions. To grant them, pipe `{rbac}` to `kubectl apply -f -`, \
                 with the pods' ServiceAccount for ACCOUNT. Missing:{told}"
            )
        }))
    }

    fn question(&self, rule: Rule, verb: &str, name: Option<&String>) -> SelfSubjectAccessReview {
        let (resource, part) = match rule.resource(self.profile).split_once('/') {
            Some((resource, part)) => (resource, Some(part.to_owned())),
            None => (rule.resource(self.profile), None),
        };
        let attributes = ResourceAttributes {
            namespace: Some(self.namespace.clone()),
            verb: Some(verb.to_owned()),
            group: Some(rule.group().to_owned()),
            resource: Some(resource.to_owned()),
            subresource: part,
            name: name.cloned(),
            ..ResourceAttributes::default()
        };
        let spec = SelfSubjectAccessReviewSpec {
            resource_attributes: Some(attributes),
            ..SelfSubjectAccessReviewSpec::default()
        };
        SelfSubjectAccessReview { spec, ..SelfSubjectAccessReview::default() }
    }
}

/// Whether the account may read this. Where the API does not tell, it is found out by trying: an API that does tell is not asked for
/// what it would refuse, which its audit log would hold against the pilot.
pub(super) async fn may_read(client: &kube::Client, profile: &Profile, access: Access) -> bool {
    let Right { verb, rule } = access.right();
    let attributes = ResourceAttributes {
        verb: Some(verb.to_owned()),
        group: Some(rule.group().to_owned()),
        resource: Some(rule.resource(profile).to_owned()),
        ..ResourceAttributes::default()
    };
    let spec = SelfSubjectAccessReviewSpec { resource_attributes: Some(attributes), ..Default::default() };
    let review = SelfSubjectAccessReview { spec, ..SelfSubjectAccessReview::default() };
    let reviews = kube::Api::<SelfSubjectAccessReview>::all(client.clone());
    let answer = reviews.create(&PostParams::default(), &review).await;
    answer.ok().and_then(|review| review.status).is_none_or(|status| status.allowed)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]
mod tests {
    use super::*;
    use crate::answered::answered;
    use serde_json::{Value, json};

    /// At an API that knows who may do what.
    fn account(may: fn(&Value) -> bool) -> Account {
        let client = answered(move |path, mut review| {
            assert_eq!(path, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews");
            review["status"] = json!({ "allowed": may(&review["spec"]["resourceAttributes"]) });
            review
        });
        Account {
            client,
            profile: bootstrap::database::DEFAULT,
            namespace: "shop".into(),
            set: "orders".into(),
            document: None,
            racks: false,
        }
    }

    #[tokio::test]
    async fn a_right_that_is_missing_is_named_with_what_needs_it_and_the_remedy() {
        let told = account(|asked| asked["subresource"] != "eviction").missing().await.unwrap().unwrap();
        assert!(told.contains("\n  create pods/eviction: Evict pods"), "{told}");
        assert!(told.contains("`pilot rbac orders -n shop --service-account ACCOUNT`"), "{told}");
        assert_eq!(told.lines().count(), 2, "{told}");
        let writes = |asked: &Value| asked["verb"] != "patch" || asked["name"] != "orders";
        let told = account(writes).missing().await.unwrap().unwrap();
        assert!(told.contains("\n  patch statefulsets orders: "), "{told}");
        assert!(account(|_| true).missing().await.unwrap().is_none());
    }

    #[tokio::test]
    async fn the_remedy_takes_no_right_away_that_the_document_needs() {
        let account = Account { document: Some(Kept::ConfigMap), ..account(|asked| asked["verb"] != "patch") };
        let told = account.missing().await.unwrap().unwrap();
        assert!(told.contains("`pilot rbac orders -n shop --document=config-map --service-account ACCOUNT`"), "{told}");
    }
}
