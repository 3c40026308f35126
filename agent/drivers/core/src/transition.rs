//! The steps by which a running cluster turns TLS or passwords on. Members work together only if they are at most one step apart.

use bootstrap::access::tls_mode::TlsMode;
use std::path::PathBuf;

/// The steps of TLS, as a note on the volume has them.
pub const TLS_STEPS: [&str; 4] = ["without", "offering", "using", "with"];
/// The same for passwords.
pub const PASSWORD_STEPS: [&str; 3] = ["without", "optional", "with"];

/// One of [`TLS_STEPS`].
pub fn tls_step(has_certificate: bool, mode: TlsMode) -> &'static str {
    let [without, offering, using, with] = TLS_STEPS;
    match mode {
        _ if !has_certificate => without,
        TlsMode::Offer => offering,
        TlsMode::Use => using,
        TlsMode::Require => with,
    }
}

/// Whether a member that last ran at one step may start at another.
pub fn is_within_one_step(steps: &[&str], last: &str, next: &str) -> bool {
    let [last, next] = [last, next].map(|word| steps.iter().position(|step| *step == word));
    last.zip(next).is_some_and(|(last, next)| last.abs_diff(next) <= 1)
}

/// The Secret with the certificate. The settings of the first step reach a pod before it is recreated with that mount.
pub fn mounted_certificate(secret: Option<PathBuf>, mode: TlsMode) -> Option<PathBuf> {
    secret.filter(|directory| mode != TlsMode::Offer || directory.exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_can_be_repeated_taken_or_reverted_but_not_skipped() {
        let allowed = |last| TLS_STEPS.map(|next| is_within_one_step(&TLS_STEPS, last, next));
        assert_eq!(allowed("without"), [true, true, false, false]);
        assert_eq!(allowed("using"), [false, true, true, true]);
        assert_eq!(allowed("damaged"), [false; 4]);
    }

    #[test]
    fn missing_mount_turns_tls_off_only_in_the_first_step() {
        let missing = Some(PathBuf::from("/missing/secret"));
        assert_eq!(mounted_certificate(missing.clone(), TlsMode::Offer), None);
        assert_eq!(mounted_certificate(missing.clone(), TlsMode::Require), missing);
    }
}
