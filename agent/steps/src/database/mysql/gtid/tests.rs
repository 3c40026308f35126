use super::*;
use proptest::prelude::*;
use std::collections::BTreeSet;

const A: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const B: &str = "8a94f357-aab4-11df-86ab-c80aa9429562";

fn set(text: &str) -> GtidSet {
    text.parse().expect("a GTID set")
}

#[test]
fn text_is_normalized_like_the_server_does() {
    let text = format!("{B}:7,\n{}:4-5:1-3:9:Batch:2:1, {A}:a_1:3", A.to_uppercase());
    assert_eq!(set(&text).to_string(), format!("{A}:1-5:9:a_1:3:batch:1-2,{B}:7"));
    assert_eq!(set(&text).count(), 10);
    assert!(set(" ").is_empty());
}

#[test]
fn tagged_and_untagged_numbers_are_different_transactions() {
    let tagged = set(&format!("{A}:batch:1-5"));
    let untagged = set(&format!("{A}:1-5"));
    assert_eq!(tagged.subtract(&untagged), tagged);
    assert_ne!(tagged.digest(), untagged.digest());
}

#[test]
fn invalid_text_is_refused_and_quoted() {
    for field in ["0", "5-4", "1-", "1x", "9223372036854775807", "a'b", "é"] {
        let error = format!("{A}:{field}").parse::<GtidSet>().expect_err(field).to_string();
        assert!(error.contains(field), "{error}");
    }
    for text in [format!("{A}:"), "orders:1".to_owned(), format!("+{}:1", &A[1..])] {
        assert!(text.parse::<GtidSet>().is_err(), "{text}");
    }
}

#[test]
fn long_set_is_cut_between_intervals() {
    let text = format!("{A}:1-1000000:1000002-2000000,{B}:1-1000000:1000002-2000000");
    assert_eq!(set(&text).abbreviated(), format!("{A}:1-1000000:1000002-2000000,{B}..."));
}

type Ranges = Vec<(usize, u64, u64)>;

fn ranges() -> impl Strategy<Value = Ranges> {
    prop::collection::vec((0..3_usize, 1..30_u64, 0..6_u64), 0..10)
}

fn build(ranges: &Ranges) -> (GtidSet, BTreeSet<(Source, u64)>) {
    let mut built = GtidSet::default();
    let mut plain = BTreeSet::new();
    for &(index, first, more) in ranges {
        let (uuid, tag) = [(A, ""), (A, "batch"), (B, "batch")][index];
        let source = Source::tagged(uuid.parse().expect("a UUID"), tag).expect("a tag");
        built.insert_range(&source, first..=first + more);
        plain.extend((first..=first + more).map(|number| (source.clone(), number)));
    }
    (built, plain)
}

fn collect<'a>(transactions: impl Iterator<Item = &'a (Source, u64)>) -> GtidSet {
    let mut all = GtidSet::default();
    for (source, number) in transactions {
        all.insert(source, *number);
    }
    all
}

proptest! {
    #[test]
    fn operations_agree_with_a_plain_set(one in ranges(), other in ranges()) {
        let (mut one, plain_one) = build(&one);
        let (other, plain_other) = build(&other);
        prop_assert_eq!(&set(&one.to_string()), &one);
        prop_assert_eq!(one.count(), plain_one.len() as u64);
        prop_assert_eq!(one.contains(&other), plain_one.is_superset(&plain_other));
        prop_assert_eq!(one.subtract(&other), collect(plain_one.difference(&plain_other)));
        one.add(&other);
        prop_assert_eq!(one, collect(plain_one.union(&plain_other)));
    }
}
