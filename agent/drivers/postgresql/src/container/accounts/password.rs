//! SCRAM verifiers. They are computed here, so that no password is in a statement.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

/// A role can store any count for itself, and must not keep the supervisor busy with it.
const MOST_ITERATIONS: u32 = 1_000_000;

/// A new verifier, unless the stored one is of this password. A new salt would break poolers that have copied it.
pub(crate) fn changed_verifier(password: &str, stored: &str) -> Option<String> {
    if is_of(password, stored) == Some(true) {
        return None;
    }
    Some(postgres_protocol::password::scram_sha_256(password.as_bytes()))
}

/// Whether the stored verifier is certainly of another password. SASLprep may have changed one that is not ASCII.
pub(super) fn is_of_another(password: &str, stored: &str) -> bool {
    password.is_ascii() && is_of(password, stored) == Some(false)
}

/// Reads `SCRAM-SHA-256$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`, as RFC 5803 defines it.
fn is_of(password: &str, verifier: &str) -> Option<bool> {
    let (parameters, keys) = verifier.strip_prefix("SCRAM-SHA-256$")?.split_once('$')?;
    let (iterations, salt) = parameters.split_once(':')?;
    let iterations = iterations.parse::<NonZeroU32>().ok().filter(|count| count.get() <= MOST_ITERATIONS)?;
    let salt = STANDARD.decode(salt).ok()?;
    let mut salted = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, &salt, password.as_bytes(), &mut salted);
    let client_key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &salted), b"Client Key");
    let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());
    Some(STANDARD.encode(stored_key) == keys.split_once(':')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verifier_changes_only_with_the_password() {
        let stored = changed_verifier("it's", "md5abc").unwrap();
        assert_eq!(changed_verifier("it's", &stored), None);
        assert!(changed_verifier("its", &stored).is_some());
    }

    #[test]
    fn only_a_verifier_that_can_be_compared_is_of_another_password() {
        let stored = changed_verifier("first", "").unwrap();
        assert!(is_of_another("second", &stored));
        assert!(!is_of_another("first", &stored));
        assert!(!is_of_another("first", "md5abc"));
        assert!(!is_of_another("a\u{a0}b", &changed_verifier("a\u{a0}b", "").unwrap()));
    }
}
