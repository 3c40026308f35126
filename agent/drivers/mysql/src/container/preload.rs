//! Lets a new member start from its [preload] instead of a clone.
//!
//! The preload is the restored data as it was before the first member started on it. What that start has changed without the binary
//! log are the accounts of the `--init-file`, which every member sets up at each start. The rest arrives by distributed recovery.

use super::{TaskError, failed};
use crate::sql::{Connection, SqlError};
use crate::volume::{BINARY_LOG, Files, JOIN, Staged};
use driver_core::backup::preload::{self, KIND};
use driver_core::volume::if_found;
use steps::database::mysql::join::target;
use steps::database::mysql::view::Peer;

/// Whether the data needs the member's keyring, or files outside its directory. A clone adapts both to the recipient.
const IS_BOUND_TO_MEMBER: &str = "SELECT @@innodb_redo_log_encrypt OR @@innodb_undo_log_encrypt \
    OR EXISTS (SELECT 1 FROM information_schema.INNODB_TABLESPACES WHERE ENCRYPTION = 'Y') \
    OR EXISTS (SELECT 1 FROM information_schema.INNODB_DATAFILES WHERE PATH LIKE '/%')";

/// Why a member clones although it has a preload.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Unusable {
    #[error("it is encrypted, or has tablespaces outside the data directory")]
    NotPortable,
    #[error("it is for MySQL {staged}, but a member runs {found}")]
    OtherVersion { staged: String, found: String },
    #[error("the group has started from other data, or has purged the binary logs that follow it")]
    NoDonor,
}

/// Whether another member can run on a copy of this server's data directory.
pub(super) async fn is_portable(server: &mut Connection) -> Result<bool, SqlError> {
    Ok(server.value(IS_BOUND_TO_MEMBER).await?.as_deref() == Some("0"))
}

/// Whether the other members need this path of the cleanly stopped data.
///
/// They need any relay logs, because the channels' tables name them. Only the first start on a clone resets those tables.
pub(crate) fn is_shared(path: &str) -> bool {
    match path.split_once('/') {
        Some(("#innodb_temp", _)) => false,
        Some(("#innodb_redo", name)) => !name.ends_with("_tmp"),
        Some(_) => true,
        None => !is_members_own(path),
    }
}

/// The server encodes a dot in the name of a database, so none of these is a database's directory.
fn is_members_own(name: &str) -> bool {
    let Some((stem, extension)) = name.rsplit_once('.') else { return false };
    let is_log = extension == "index" || extension.parse::<u64>().is_ok();
    ["cnf", "pem", "dblwr"].contains(&extension) || (stem == BINARY_LOG && is_log)
}

/// The description of the preload, if it is complete.
pub(super) fn find(files: &Files) -> Result<Option<Staged>, TaskError> {
    if_found(files.staged(KIND)).map_err(failed("read", &files.staging_dir(KIND)))
}

/// Stages the preload with this description for the joining member, if the group of these peers continues it.
///
/// An interruption leaves data that is not marked as that member's, so the next start clones.
pub(super) fn stage(files: &Files, preloaded: &Staged, joiner: &Staged, peers: &[Peer]) -> Result<(), TaskError> {
    check(preloaded, &joiner.version, peers).map_err(|why| TaskError::Refused(why.to_string()))?;
    let source = files.staging_dir(KIND);
    let staging = files.staging_dir(JOIN);
    files.staging(JOIN).remove().map_err(failed("clear", &staging))?;
    files.volume().rename(&source, &staging).map_err(failed("move", &source))?;
    // The agent may be discarding the preload. It removes the description first, so the data is whole if that has moved too.
    if files.staged(JOIN).map_err(failed("read", &staging))? != *preloaded {
        return Err(TaskError::Refused("it has been replaced".to_owned()));
    }
    files.renumber_logs(JOIN).map_err(failed("write to", &staging))?;
    files.mark_staged(JOIN, joiner).map_err(failed("write to", &staging))
}

/// Removes the preload, if there is one.
pub(super) fn discard(files: &Files) -> Result<(), TaskError> {
    preload::discard(&files.staging(KIND)).map_err(failed("remove", &files.staging_dir(KIND)))
}

/// A member's `gtid_purged` is the set that it has started with, until it purges a transaction. Each restore adds a random GTID to
/// that set. So an equal one shows both that the group has started from this data, and that this member has logged all that follows.
fn check(preloaded: &Staged, installed: &str, peers: &[Peer]) -> Result<(), Unusable> {
    let Some(digest) = &preloaded.portable_digest else { return Err(Unusable::NotPortable) };
    let Some(view) = target(0, peers) else { return Err(Unusable::NoDonor) };
    // An upgrade changes the data without the binary log.
    let mut versions = view.members.iter().map(|member| member.version.as_str()).chain([installed]);
    if let Some(found) = versions.find(|version| *version != preloaded.version) {
        return Err(Unusable::OtherVersion { staged: preloaded.version.clone(), found: found.to_owned() });
    }
    let mut donors = peers.iter().filter(|peer| peer.is_online() && peer.view.group == view.group);
    if !donors.any(|donor| donor.purged.digest() == *digest) {
        return Err(Unusable::NoDonor);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::{ORIGIN, new_member_id};
    use driver_core::testing::Pod;
    use std::fs;
    use steps::database::mysql::group::{GroupName, Lineage};
    use steps::database::mysql::gtid::GtidSet;
    use steps::database::mysql::uuid::Uuid;
    use steps::database::mysql::view::{Member, State, View};

    const VERSION: &str = "8.4.2";

    /// The backup's transactions up to `last`, and the GTID of this restore.
    fn gtids(last: u64, restore: u8) -> GtidSet {
        let backup = Uuid::from_bytes([1; 16]);
        format!("{backup}:1-{last},{}:1", Uuid::from_bytes([restore; 16])).parse().unwrap()
    }

    fn preloaded() -> Staged {
        Staged { portable_digest: Some(gtids(9, 2).digest()), ..Staged::new(new_member_id(), VERSION.to_owned()) }
    }

    /// The only member of a group of this generation.
    fn peer(generation: u8, purged: GtidSet) -> Peer {
        let id = Uuid::from_bytes([generation; 16]);
        let member = Member { version: VERSION.to_owned(), ..Member::new(id, "orders-0:3306", State::Online) };
        let group = GroupName::new(Lineage::derive("orders"), generation.into());
        Peer { purged, ..Peer::new(id, "orders-0:3306", View::new(Some(group), "1:1", vec![member])) }
    }

    #[test]
    fn preload_needs_a_donor_that_has_logged_all_since_this_restore() {
        let check = |peers: &[Peer]| check(&preloaded(), VERSION, peers);
        assert_eq!(check(&[peer(1, gtids(9, 2))]), Ok(()));
        assert_eq!(check(&[peer(1, gtids(9, 3))]), Err(Unusable::NoDonor));
        assert_eq!(check(&[peer(1, gtids(10, 2))]), Err(Unusable::NoDonor));
        assert_eq!(check(&[peer(1, gtids(9, 2)), peer(2, gtids(9, 3))]), Err(Unusable::NoDonor));
        assert_eq!(check(&[]), Err(Unusable::NoDonor));
    }

    #[test]
    fn preload_of_another_version_or_with_keys_is_not_used() {
        let mut peers = [peer(1, gtids(9, 2))];
        let bound = Staged { portable_digest: None, ..preloaded() };
        assert_eq!(check(&bound, VERSION, &peers), Err(Unusable::NotPortable));
        assert!(matches!(check(&preloaded(), "8.4.3", &peers), Err(Unusable::OtherVersion { .. })));
        peers[0].view.members[0].version = "8.4.3".to_owned();
        assert!(matches!(check(&preloaded(), VERSION, &peers), Err(Unusable::OtherVersion { .. })));
    }

    #[test]
    fn only_the_first_members_own_files_are_left_out() {
        let identity = ["auto.cnf", "mysqld-auto.cnf", "ca-key.pem", "binlog.123456789", "binlog.index"];
        let scratch = ["#ib_16384_0.dblwr", "#innodb_redo/#ib_redo7_tmp", "#innodb_temp/temp_1.ibt"];
        for path in identity.into_iter().chain(scratch) {
            assert!(!is_shared(path), "{path}");
        }
        let system = ["mysql.ibd", "undo_001", "#innodb_redo", "#innodb_redo/#ib_redo6", "relay.000001"];
        let users = ["binlog", "binlog.ibd", "pem", "shop_tmp", "shop/orders_tmp.ibd"];
        for path in system.into_iter().chain(users) {
            assert!(is_shared(path), "{path}");
        }
    }

    /// The volume of a new member with a complete preload.
    fn volume(pod: &Pod, preloaded: &Staged, joiner: &Staged) -> Files {
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
        files.begin_member(&joiner.member).unwrap();
        fs::write(pod.at("staged/preload/data/mysql.ibd"), "x").unwrap();
        files.mark_staged(KIND, preloaded).unwrap();
        files
    }

    #[test]
    fn preload_is_installed_like_a_clone_under_the_joiners_identity() {
        let pod = Pod::new();
        let preloaded = preloaded();
        let joiner = Staged::new(new_member_id(), VERSION.to_owned());
        let files = volume(&pod, &preloaded, &joiner);
        stage(&files, &preloaded, &joiner, &[peer(1, gtids(9, 2))]).unwrap();
        files.install(JOIN).unwrap();
        assert_eq!(files.member().unwrap(), Some(joiner.member));
        assert_eq!(files.note(ORIGIN).unwrap().as_deref(), Some(JOIN));
        assert!(!files.staging_dir(KIND).exists());
    }

    #[test]
    fn preload_that_was_only_moved_is_not_installed() {
        let pod = Pod::new();
        let files = volume(&pod, &preloaded(), &Staged::new(new_member_id(), VERSION.to_owned()));
        fs::rename(files.staging_dir(KIND), files.staging_dir(JOIN)).unwrap();
        assert!(!files.is_installing(JOIN).unwrap());
        assert_eq!(find(&files).unwrap(), None);
    }
}
