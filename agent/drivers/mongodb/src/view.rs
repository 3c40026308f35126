//! Reads a member's configuration and status, and writes changes to the configuration.

use crate::former::Former;
use crate::wire::{Client, WireError, code, documents, integer};
use bson::{Bson, Document, doc};
use protocol::id::DatabaseIdentity;
use steps::database::mongodb::member::{Member, OpTime, Standing, State, TAG};
use steps::database::mongodb::membership::Call;

/// The replica set as one member sees it.
pub(crate) struct View {
    pub(crate) config: Document,
    /// The reply to `replSetGetStatus`. Empty if the member has no configuration, or is not in it.
    pub(crate) status: Document,
    pub(crate) own_state: State,
}

impl View {
    /// The view of a member that tells only its state.
    pub(crate) fn bare(own_state: State) -> Self {
        Self { config: Document::new(), status: Document::new(), own_state }
    }

    pub(crate) async fn read(client: &mut Client) -> Result<Self, WireError> {
        match client.admin(doc! { "replSetGetConfig": 1 }).await {
            Ok(reply) => Self::with_config(client, &reply).await,
            Err(error) if error.has_code(code::NOT_YET_INITIALIZED) => Ok(Self::bare(State::Startup)),
            Err(error) => Err(error),
        }
    }

    /// Adds the status to a reply to `replSetGetConfig`.
    pub(crate) async fn with_config(client: &mut Client, reply: &Document) -> Result<Self, WireError> {
        let config = reply.get_document("config")?.clone();
        match client.admin(doc! { "replSetGetStatus": 1 }).await {
            Ok(status) => {
                let own_state = integer(&status, "myState").map_or(State::Unknown, State::of);
                Ok(Self { config, status, own_state })
            }
            Err(error) if error.has_code(code::INVALID_REPLICA_SET_CONFIG) => {
                Ok(Self { config, ..Self::bare(State::Removed) })
            }
            Err(error) => Err(error),
        }
    }

    /// The `_id` of the entry that the server takes for its own.
    pub(crate) fn own_id(&self) -> Option<u32> {
        let own = documents(&self.status, "members").find(|member| is_set(member, "self"))?;
        u32::try_from(integer(own, "_id")?).ok()
    }

    /// Whether this member's entry has `buildIndexes: false`.
    pub(crate) fn lacks_indexes(&self, id: &DatabaseIdentity) -> bool {
        let entry = documents(&self.config, "members").find(|entry| id_of(entry).as_ref() == Some(id));
        entry.is_some_and(|entry| matches!(entry.get_bool("buildIndexes"), Ok(false)))
    }

    pub(crate) fn members(&self) -> Result<Vec<Member>, WireError> {
        documents(&self.config, "members").map(|entry| self.member(entry)).collect()
    }

    fn member(&self, entry: &Document) -> Result<Member, WireError> {
        let id = id_of(entry).ok_or_else(|| WireError::Unreadable("a member has no `_id`".to_owned()))?;
        let votes = integer(entry, "votes") != Some(0);
        let tag = entry.get_document("tags").and_then(|tags| tags.get_str(TAG)).ok();
        let standing = Standing::of(is_set(entry, "arbiterOnly"), votes, priority(entry) > 0.0, tag);
        let mut member = Member::new(id, entry.get_str("host")?.to_owned(), standing, State::Unknown);
        // The status has another order than the configuration.
        let status = documents(&self.status, "members").find(|status| id_of(status).as_ref() == Some(&member.id));
        let Some(status) = status else { return Ok(member) };
        member.state = integer(status, "state").map_or(State::Unknown, State::of);
        if integer(status, "health") == Some(0) && member.state != State::Unknown {
            member.state = State::Down;
        }
        member.applied = status.get_document("optime").ok().and_then(op_time);
        Ok(member)
    }

    /// This member's `priority`.
    pub(crate) fn priority_of(&self, id: &DatabaseIdentity) -> f64 {
        documents(&self.config, "members").find(|entry| id_of(entry).as_ref() == Some(id)).map_or(0.0, priority)
    }

    /// The next version of the configuration, with this change. The primary refuses it if another change came first.
    pub(crate) fn changed(&self, call: &Call) -> Result<Document, WireError> {
        let mut entries: Vec<Document> = documents(&self.config, "members").cloned().collect();
        let mut former = Former::read(&entries);
        match call {
            Call::Add(id, host) => {
                let number = id.as_str().parse::<i32>();
                let number = number.map_err(|_| WireError::Unsafe(format!("{id} is not a member's `_id`")))?;
                let mut entry = doc! { "_id": number, "host": host.as_str() };
                set_standing(&mut entry, Standing::Joining);
                former.restore_horizons(&mut entry);
                entries.push(entry);
            }
            Call::Set(id, standing) => {
                for entry in entries.iter_mut().filter(|entry| id_of(entry).as_ref() == Some(id)) {
                    set_standing(entry, *standing);
                    if *standing == Standing::Voter {
                        former.restore(entry);
                    }
                }
            }
            Call::Remove(id) => {
                for entry in entries.extract_if(.., |entry| id_of(entry).as_ref() == Some(id)) {
                    former.remember(&entry);
                }
            }
        }
        former.write(&mut entries);
        let version = integer(&self.config, "version");
        let version = version.ok_or_else(|| WireError::Unreadable("the configuration has no version".to_owned()))?;
        let mut config = self.config.clone();
        config.remove("term");
        config.insert("version", version + 1);
        config.insert("members", entries);
        Ok(config)
    }
}

/// Whether a field is `true`.
pub(crate) fn is_set(document: &Document, field: &str) -> bool {
    document.get_bool(field).unwrap_or(false)
}

fn id_of(entry: &Document) -> Option<DatabaseIdentity> {
    Some(DatabaseIdentity::new(integer(entry, "_id")?.to_string()))
}

pub(crate) fn priority(entry: &Document) -> f64 {
    let whole = integer(entry, "priority").unwrap_or(1);
    entry.get("priority").and_then(Bson::as_f64).unwrap_or(whole as f64)
}

/// The server gives an unknown position as zero, in the term -1.
fn op_time(position: &Document) -> Option<OpTime> {
    let time = position.get_timestamp("ts").ok().filter(|time| time.time > 0)?;
    let term = u64::try_from(integer(position, "t")?).unwrap_or(0);
    Some(OpTime::new(term, time.time, time.increment))
}

fn set_standing(entry: &mut Document, standing: Standing) {
    entry.insert("votes", i32::from(standing.votes()));
    entry.insert("priority", i32::from(standing.is_electable()));
    let mut tags = entry.get_document("tags").cloned().unwrap_or_default();
    // Drivers find the secondaries without a Service, and would read from a new one however far behind it is.
    if standing == Standing::Joining {
        entry.insert("hidden", true);
    } else if tags.get_str(TAG).ok() == Standing::Joining.tag() {
        entry.remove("hidden");
    }
    tags.remove(TAG);
    if let Some(tag) = standing.tag() {
        tags.insert(TAG, tag);
    }
    entry.insert("tags", tags);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::identity;
    use bson::Timestamp;

    fn view() -> View {
        let config = doc! {
            "version": 4,
            "term": 2,
            "members": [
                { "_id": 9, "host": "a:1", "votes": 1, "priority": 0.5 },
                { "_id": 3, "host": "b:1", "votes": 0, "priority": 0.0, "tags": { "pilotmesh": "joining", "zone": "b" } },
            ],
            "settings": { "chainingAllowed": false },
        };
        let unknown = Timestamp { time: 0, increment: 0 };
        let applied = Timestamp { time: 70, increment: 1 };
        let status = doc! {
            "members": [
                { "_id": 3, "health": 0.0, "state": 8, "optime": { "ts": unknown, "t": (-1_i64) } },
                { "_id": 9, "health": 1.0, "state": 1, "self": true, "optime": { "ts": applied, "t": 2_i64 } },
            ],
        };
        View { config, status, own_state: State::Primary }
    }

    #[test]
    fn status_is_matched_by_id() {
        let members = view().members().unwrap();
        let seen: Vec<_> = members.iter().map(|member| (member.standing, member.state, member.applied)).collect();
        let primary = (Standing::Voter, State::Primary, Some(OpTime::new(2, 70, 1)));
        assert_eq!(seen, [primary, (Standing::Joining, State::Down, None)]);
        assert_eq!(view().own_id(), Some(9));
    }

    #[test]
    fn member_builds_indexes_unless_its_entry_says_otherwise() {
        let mut view = view();
        view.config.insert("members", vec![doc! { "_id": 1, "buildIndexes": false }, doc! { "_id": 2 }]);
        assert!(view.lacks_indexes(&identity(1)));
        assert!(!view.lacks_indexes(&identity(2)));
    }

    #[test]
    fn new_member_has_no_vote_and_is_hidden() {
        let config = view().changed(&Call::Add(identity(70_000), "c:1".to_owned())).unwrap();
        let added = doc! { "_id": 70_000, "host": "c:1", "votes": 0, "priority": 0, "hidden": true, "tags": { "pilotmesh": "joining" } };
        assert_eq!(documents(&config, "members").last(), Some(&added));
        assert_eq!((integer(&config, "version"), config.get("term")), (Some(5), None));
    }

    #[test]
    fn member_that_has_caught_up_is_no_longer_hidden() {
        for standing in [Standing::Voter, Standing::NewVoter, Standing::Spare] {
            let mut view = view();
            for call in [Call::Add(identity(4), "c:1".to_owned()), Call::Set(identity(4), standing)] {
                view.config = view.changed(&call).unwrap();
            }
            assert!(!documents(&view.config, "members").any(|entry| is_set(entry, "hidden")), "{standing:?}");
        }
    }

    #[test]
    fn member_that_joins_again_gets_its_former_options() {
        let plain = doc! { "_id": 1, "host": "a.db:1", "tags": {} };
        let own = doc! { "_id": 2, "host": "b.db:1", "priority": 0.0, "hidden": true, "tags": { "use": "reports" } };
        let mut view = View { config: doc! { "version": 1, "members": [&plain, own] }, ..View::bare(State::Primary) };
        let join = |id| Call::Add(identity(id), "b.db.shop:1".to_owned());
        let admit = Call::Set(identity(4), Standing::Voter);
        // The first join is abandoned.
        for call in [Call::Remove(identity(2)), join(3), Call::Remove(identity(3)), join(4), admit] {
            view.config = view.changed(&call).unwrap();
        }
        let entries: Vec<&Document> = documents(&view.config, "members").collect();
        assert_eq!(*entries[0], plain);
        assert_eq!(view.members().unwrap()[1].standing, Standing::Passive);
        assert!(is_set(entries[1], "hidden"));
        assert_eq!(*entries[1].get_document("tags").unwrap(), doc! { "use": "reports" });
    }

    #[test]
    fn change_keeps_what_the_user_has_set() {
        let config = view().changed(&Call::Set(identity(3), Standing::Voter)).unwrap();
        let entries: Vec<&Document> = documents(&config, "members").collect();
        assert_eq!(Some(entries[0]), documents(&view().config, "members").next());
        assert_eq!(*entries[1], doc! { "_id": 3, "host": "b:1", "votes": 1, "priority": 1, "tags": { "zone": "b" } });
        assert_eq!(config.get("settings"), view().config.get("settings"));
    }
}
