//! The limit of open files, which the database and every tool inherit from the launcher.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// A hard limit can be a billion, and some programs size their tables by the limit, or close every descriptor up to it.
const AMPLE: u64 = 1 << 20;

/// Raises the soft limit, which containerd 2 and CRI-O leave at 1,024.
pub(super) fn raise_limit() {
    let Some(raised) = raised(getrlimit(Resource::Nofile)) else { return };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, "cannot raise the limit of open files: raise it in the container runtime's settings");
    }
}

fn raised(limit: Rlimit) -> Option<Rlimit> {
    let soft = limit.current?;
    let wanted = limit.maximum.map_or(AMPLE, |hard| hard.min(AMPLE));
    (soft < wanted).then_some(Rlimit { current: Some(wanted), ..limit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soft_limit_is_raised_to_at_most_a_million_and_never_lowered() {
        let soft = |current, maximum| raised(Rlimit { current, maximum }).and_then(|limit| limit.current);
        assert_eq!(soft(Some(1024), Some(524_288)), Some(524_288));
        assert_eq!(soft(Some(1024), Some(1 << 30)), Some(AMPLE));
        assert_eq!(soft(Some(1 << 30), Some(1 << 30)), None);
        assert_eq!(soft(None, None), None);
    }
}
