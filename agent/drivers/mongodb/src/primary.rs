//! Finds the primary, and follows a procedure that changes its configuration.

use crate::access::Access;
use crate::launch::Launch;
use crate::view::{View, is_set};
use crate::wire::{Client, Endpoint, WireError, within};
use bson::{Document, doc};
use futures_util::future::select_ok;
use std::time::Duration;
use steps::database::mongodb::member::State;
use steps::database::mongodb::membership::{Next, ReplicaSet};
use tokio::time::{Instant, sleep};

/// The limit for reaching the primary through one member.
const FIND_WITHIN: Duration = Duration::from_secs(5);
/// The limit for one step. A change returns once a majority has it.
const STEP_WITHIN: Duration = Duration::from_secs(12);
const RECONFIGURE_MILLIS: i32 = 10_000;
/// For how long a procedure waits or tries again. Its command is then repeated.
const RETRY_FOR: Duration = Duration::from_secs(8);
const RETRY_EVERY: Duration = Duration::from_millis(100);

/// How far a procedure has come.
pub(crate) enum Progress {
    Done,
    /// It waits, for this reason.
    Waiting(String),
}

impl Progress {
    pub(crate) fn require_done(self) -> Result<(), WireError> {
        match self {
            Self::Done => Ok(()),
            Self::Waiting(why) => Err(WireError::Unsafe(why)),
        }
    }
}

/// The way to the primary of a member's replica set.
pub(crate) struct Primary<'a> {
    pub(crate) launch: &'a Launch,
    /// Servers that may know it.
    pub(crate) contacts: Vec<Endpoint>,
}

impl Primary<'_> {
    /// Adds the members in the local server's configuration. A removed member no longer knows which is the primary.
    pub(crate) async fn add_listed(&mut self) {
        let local = crate::endpoint(self.launch.address);
        let listed = within(FIND_WITHIN, listed_hosts(&self.launch.access, &local)).await;
        self.contacts.extend(listed.unwrap_or_default());
        self.contacts.push(local);
    }

    /// Makes the calls of a procedure, each after a new look at the primary.
    pub(crate) async fn follow(&self, procedure: &(dyn Fn(&ReplicaSet) -> Next + Sync)) -> Result<Progress, WireError> {
        let deadline = Instant::now() + RETRY_FOR;
        let mut connection = None;
        loop {
            let outcome = match self.step(&mut connection, procedure).await {
                Ok(Next::Done) => return Ok(Progress::Done),
                Ok(Next::Refuse(why)) => return Err(WireError::Unsafe(why)),
                Ok(Next::Wait(why)) => Ok(Progress::Waiting(why)),
                Ok(_) if Instant::now() < deadline => continue,
                Ok(_) => Ok(Progress::Waiting("the last change is not confirmed yet".to_owned())),
                Err(error) => Err(error),
            };
            if Instant::now() >= deadline {
                return outcome;
            }
            sleep(RETRY_EVERY).await;
        }
    }

    /// The connection is kept only if the step succeeds.
    async fn step(
        &self,
        connection: &mut Option<Client>,
        procedure: &(dyn Fn(&ReplicaSet) -> Next + Sync),
    ) -> Result<Next, WireError> {
        let mut client = match connection.take() {
            Some(client) => client,
            None => self.connect().await?,
        };
        let next = within(STEP_WITHIN, step_on(&mut client, procedure)).await?;
        *connection = Some(client);
        Ok(next)
    }

    /// Connects to the primary through the contact that leads there first.
    pub(crate) async fn connect(&self) -> Result<Client, WireError> {
        let mut attempts = Vec::new();
        for contact in &self.contacts {
            attempts.push(Box::pin(within(FIND_WITHIN, self.find_through(contact))));
        }
        if attempts.is_empty() {
            return Err(WireError::Unreachable("no other member is serving".to_owned()));
        }
        let (found, others) = select_ok(attempts).await?;
        drop(others);
        within(FIND_WITHIN, self.launch.access.connect_as_either(&found)).await
    }

    async fn find_through(&self, contact: &Endpoint) -> Result<Endpoint, WireError> {
        let hello = self.greet(contact).await?;
        if is_set(&hello, "isWritablePrimary") {
            return Ok(contact.clone());
        }
        let none = || WireError::Unreachable("the replica set has no primary".to_owned());
        let named = Endpoint::Host(hello.get_str("primary").map_err(|_| none())?.to_owned());
        let hello = self.greet(&named).await?;
        if is_set(&hello, "isWritablePrimary") { Ok(named) } else { Err(none()) }
    }

    /// Pod addresses are reused, also by other replica sets of the same name.
    async fn greet(&self, server: &Endpoint) -> Result<Document, WireError> {
        let mut client = self.launch.access.open(server).await?;
        let hello = client.admin(doc! { "hello": 1 }).await?;
        let has_name = hello.get_str("setName").is_ok_and(|name| name == self.launch.replica_set);
        let host = hello.get_str("me").unwrap_or_default();
        if has_name && self.launch.domain.as_deref().is_none_or(|domain| is_in_domain(host, domain)) {
            return Ok(hello);
        }
        Err(WireError::Unreachable("the server at a member's address is not in this replica set".to_owned()))
    }
}

async fn listed_hosts(access: &Access, local: &Endpoint) -> Result<Vec<Endpoint>, WireError> {
    let mut client = access.connect_as_either(local).await?;
    let members = View::read(&mut client).await?.members()?;
    Ok(members.into_iter().map(|member| Endpoint::Host(member.host)).collect())
}

async fn step_on(client: &mut Client, procedure: &(dyn Fn(&ReplicaSet) -> Next + Sync)) -> Result<Next, WireError> {
    let reply = client.admin(doc! { "replSetGetConfig": 1, "commitmentStatus": true }).await?;
    let view = View::with_config(client, &reply).await?;
    if view.own_state != State::Primary {
        return Err(WireError::Unreachable("the primary has stepped down".to_owned()));
    }
    let next = procedure(&ReplicaSet::new(view.members()?, is_set(&reply, "commitmentStatus")));
    if let Next::Call(call) = &next {
        tracing::info!("reconfiguring the replica set to {call}");
        let config = view.changed(call)?;
        client.admin(doc! { "replSetReconfig": config, "maxTimeMS": RECONFIGURE_MILLIS }).await?;
    }
    Ok(next)
}

/// Whether this is a pod's host under a longer or shorter form of the domain.
fn is_in_domain(host: &str, domain: &str) -> bool {
    let name = host.split(':').next().unwrap_or_default();
    let Some((_, rest)) = name.split_once('.') else { return false };
    rest.split('.').zip(domain.split('.')).all(|(one, other)| one.eq_ignore_ascii_case(other))
}

/// Refuses an empty member whose pod is listed under another form of its host. The server would take that entry, and its vote.
pub(crate) fn refuse_alias(set: &ReplicaSet, launch: &Launch) -> Option<Next> {
    let domain = launch.domain.as_deref()?;
    let prefix = format!("{}.", launch.name);
    let is_alias = |host: &str| {
        host.starts_with(&prefix) && is_in_domain(host, domain) && !host.eq_ignore_ascii_case(&launch.host)
    };
    let alias = set.members.iter().find(|member| is_alias(&member.host))?;
    Some(Next::Refuse(format!("this pod is still listed as the member {} at {}", alias.id, alias.host)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::identity;
    use steps::database::mongodb::member::{Member, Standing};

    #[test]
    fn host_of_another_namespace_is_not_in_the_domain() {
        for host in ["a-0.a.shop.svc:27017", "a-0.a.shop.svc.cluster.local:27017", "a-0.a:27017"] {
            assert!(is_in_domain(host, "a.shop.svc"), "{host}");
        }
        for host in ["a-0.a.test.svc:27017", "a-0.ab.shop.svc:27017", "a-0:27017", ""] {
            assert!(!is_in_domain(host, "a.shop.svc"), "{host}");
        }
    }

    #[test]
    fn voter_under_another_form_of_the_own_host_stops_a_join() {
        let listing = |host: &str| {
            let member = Member::new(identity(0), host.to_owned(), Standing::Voter, State::Down);
            refuse_alias(&ReplicaSet::new(vec![member], true), &Launch::example())
        };
        assert!(listing("orders-1.orders.shop.svc.cluster.local:27017").is_some());
        assert_eq!(listing("orders-10.orders.shop.svc:27017"), None);
        assert_eq!(listing(&Launch::example().host), None);
    }
}
