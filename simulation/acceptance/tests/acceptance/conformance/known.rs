//! Where the model is known to answer differently, and why that is left so.

/// Script, step, and the reason.
pub(crate) const KNOWN: &[(&str, &str, &str)] = &[(
    "what is absent is not found",
    "GET /apis/gadgets.test/v1/gadgets",
    "of a group that it does not serve the real one says so in plain text; clients look at the code alone",
)];

/// What one and the same cluster answers now like this and now like that: script, step, and on what it depends. The recording has one
/// of both, which is what the model answers.
pub(crate) const EITHER: &[(&str, &str, &str)] = &[
    (
        "a watch from a revision that is forgotten is gone",
        "WATCH configmaps?resourceVersion=1: from long ago",
        "a server that has seen few changes since it was started remembers all of them",
    ),
    (
        "a set deleted alone leaves its pods, and one of its name adopts them",
        "statefulsets/s until it counts both",
        "pods of a revision before are counted when the set's controller looks once more",
    ),
];

/// Whether one of these is this answer.
pub(crate) fn names(these: &[(&str, &str, &str)], script: &str, step: &str) -> bool {
    these.iter().any(|(a, b, _)| *a == script && *b == step)
}
