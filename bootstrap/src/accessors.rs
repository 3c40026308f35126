//! Access for our other crates to the private parts of released types.

use crate::backup::Backup;
use crate::injection::{Companions, Extras};
use crate::pod::PilotParts;
use crate::profile::Profile;
use crate::profile::security::Security;

/// Sets the destination that an injected cluster's `restore_from` reads.
pub fn set_restore_source(extras: &mut Extras, source: Option<Backup>) {
    extras.restore_source = source;
}

/// Makes an injected cluster a standby.
pub fn set_source_archive(extras: &mut Extras, cluster: String, delay: Option<String>, storage: Backup) {
    extras.follow = Some(crate::backup::archive::SourceArchive { cluster, delay, storage });
}

/// Leaves out the notes on how to apply an injection, because `pilot adopt` does that.
pub fn set_applied(extras: &mut Extras) {
    extras.is_applied = true;
}

/// The part of a profile about passwords, certificates and clients.
pub fn security(profile: &Profile) -> &Security {
    &profile.security
}

/// Where the pilot's container mounts the client certificate and the internode certificate.
pub fn tls_directories(profile: &Profile) -> [String; 2] {
    PilotParts::tls_paths(profile).into()
}

/// The words for how a user gets all objects instead of these.
pub fn way_to_all(companions: Companions) -> &'static str {
    companions.way_to_all()
}
