//! What validation and the drivers both need to know about JVM options.

/// The garbage collectors, as they are named in `-XX:+Use…GC`. Java refuses to start with two.
pub const COLLECTORS: [&str; 7] = ["G1", "Z", "Shenandoah", "Parallel", "Serial", "ConcMarkSweep", "Epsilon"];

/// The options that turn a garbage collector on, unless a later one turns it off again.
pub fn collectors(options: &[String]) -> Vec<&str> {
    let last = |name: &&str| {
        let mut words = options.iter().flat_map(|option| option.split_whitespace());
        words.rfind(|word| word.replace('+', "-") == format!("-XX:-Use{name}GC"))
    };
    COLLECTORS.iter().filter_map(last).filter(|option| option.contains('+')).collect()
}
