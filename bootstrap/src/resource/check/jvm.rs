//! Heap sizes and JVM options with which Java does not start.

use super::given::{self, Given};
use crate::jvm::collectors;
use crate::manifest::node::NodeExt;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, quoted};

const SMALLEST_HEAP: u128 = 64 << 20;
const LARGEST_DEFAULT_HEAP: u128 = 31 << 30;

/// `limit` is the smallest memory limit of any pool, in bytes.
pub(super) fn check(reader: &mut Reader, spec: &Found<'_>, limit: Option<u128>, warnings: &mut Vec<String>) {
    let heap = spec.node.scalar_at("heap").and_then(|size| bytes(&size));
    let pools = spec.find("pools").map(|pools| pools.items()).unwrap_or_default();
    for found in pools.iter().chain([spec]).filter_map(|owner| owner.find("heap")) {
        if found.node.scalar().and_then(|size| bytes(&size)).is_some_and(|heap| heap < SMALLEST_HEAP) {
            reader.beyond(&found, "be at least 64M", "raise it, or remove it for half the memory limit");
        }
    }
    if let Some(found) = spec.find("jvmOptions") {
        let items: Vec<String> = found.node.items().iter().filter_map(NodeExt::scalar).collect();
        check_options(reader, &found, &items, heap, limit, warnings);
    }
    let rules = &reader.profile.rules;
    // A fixed heap size is passed last, and so overrides the variable's.
    let limit = limit.filter(|_| heap.is_none() || !rules.fixed_heap);
    for Given { found, name, value } in given::variables(spec) {
        if let Some(value) = value.filter(|value| name == rules.jvm_variable && !value.contains('$')) {
            check_options(reader, &found, &[value], heap, limit, warnings);
        }
    }
}

/// The largest heap that these options allow, in bytes.
pub(crate) fn largest_heap(options: &str) -> Option<u128> {
    let mut words = options.split_whitespace().rev();
    bytes(words.find_map(|word| word.strip_prefix("-Xmx").or(word.strip_prefix("-XX:MaxHeapSize=")))?)
}

fn check_options(
    reader: &mut Reader,
    found: &Found<'_>,
    items: &[String],
    heap: Option<u128>,
    limit: Option<u128>,
    warnings: &mut Vec<String>,
) {
    let options: Vec<&str> = items.iter().flat_map(|item| item.split_whitespace()).collect();
    let fixed_heap = reader.profile.rules.fixed_heap;
    let mut refuse = |culprits: &[&str], rule: &str, remedy: &str| {
        let list = format!("a list with {}", quoted(&culprits.join(" ")));
        reader.fault(found.node.at, &found.path, FaultKind::Conflict, list, rule, remedy);
    };
    for (previous, option) in std::iter::once(&"").chain(&options).zip(&options) {
        let is_argument = previous.starts_with("--") && !previous.contains('=');
        if !option.starts_with(['-', '@']) && !is_argument {
            refuse(&[option], "contain only options", "start each with a dash, and use no spaces within one");
        }
    }
    let chosen = collectors(items);
    if chosen.len() > 1 {
        refuse(&chosen, "choose at most one garbage collector", "remove the others");
    }
    let last = |flags: [&str; 2]| {
        options
            .iter()
            .rev()
            .find_map(|option| Some((*option, flags.iter().find_map(|flag| option.strip_prefix(flag))?)))
    };
    let flags = [last(["-Xms", "-XX:InitialHeapSize="]), last(["-Xmx", "-XX:MaxHeapSize="])];
    let culprits: Vec<&str> = flags.iter().flatten().map(|(option, _)| *option).collect();
    let Some(limit) = limit.filter(|_| !culprits.is_empty()) else { return };
    let default = heap.unwrap_or((limit / 2).min(LARGEST_DEFAULT_HEAP));
    let [initial, maximum] = flags.map(|flag| flag.map_or(default, |(_, size)| bytes(size).unwrap_or(0)));
    if (SMALLEST_HEAP..limit).contains(&maximum)
        && (1..=maximum).contains(&initial)
        && (initial == maximum || !fixed_heap)
    {
        warnings.push(format!("{} sets the heap size: use spec.heap instead", found.path));
    } else {
        refuse(&culprits, "not contradict the heap size or the memory limit", "remove the heap flags, and set `heap`");
    }
}

/// A size as Java writes it.
fn bytes(size: &str) -> Option<u128> {
    let number = size.trim_end_matches(char::is_alphabetic);
    let power = ["", "k", "m", "g", "t"].iter().position(|unit| unit.eq_ignore_ascii_case(&size[number.len()..]))?;
    Some(u128::from(number.parse::<u64>().ok()?) << (10 * power))
}
