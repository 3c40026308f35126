use super::round_trip;
use crate::backup::findings::Note;
use crate::backup::holdings::Holdings;
use crate::backup::{Failure, Outcome};
use crate::cause::{Damage, Ending, TaskError, bad_object};

fn ending(error: &str) -> Ending {
    let work = r#"{"action":"create","backup":"b"}"#;
    round_trip::<Outcome>(&format!(r#"{{"request":null,"work":{work},"ended":0,"error":"{error}"}}"#)).ending()
}

#[test]
fn texts_of_released_pilots_keep_their_meaning() {
    assert_eq!(TaskError::Cancelled.to_string(), "cancelled");
    assert_eq!(ending("cancelled"), Ending::Cancelled);
    assert_eq!(ending("cancelled. The data may be partly restored: run the restore again"), Ending::Failed);
    assert_eq!(ending("orders-2: a chunk of base/1 is missing or corrupt"), Ending::BadObject);
    assert_eq!(Note::from("partial: it lacks a").missing(), Some("it lacks a"));
    assert_eq!(Note::from("member: it is slow").standing_alone(), Some("it is slow".into()));
    assert_eq!(Note::from("orders-2: cannot read backup `b`, so").other_damaged_backup(), Some("b"));
    assert_eq!(Note::from("the destination has no earlier backup").reported_holdings(), Some(&Holdings::default()));
}

#[test]
fn stated_cause_outranks_any_words() {
    let sent = serde_json::to_string(&Failure::permanent("table [BadData] is missing or corrupt")).unwrap();
    assert_eq!(round_trip::<Failure>(&sent).damage(), None);
}

#[test]
fn failure_without_a_cause_is_read_up_to_its_query() {
    let read =
        |message: &str| round_trip::<Failure>(&format!(r#"{{"message":"{message}","permanent":true}}"#)).damage();
    assert_eq!(read("table `a`.`b`: [BadData] it has a corrupt row"), Some(Damage::Data));
    assert_eq!(read("the query `SELECT a::int` failed: the attachment is corrupt (again)"), None);
}

#[test]
fn name_in_a_note_marks_no_damage() {
    let of_warning = |text: &str| Note::from(text).damage_as_warning();
    assert_eq!(of_warning("the backup has NO ROWS of `shop`.`[BadData]`"), None);
    assert_eq!(of_warning("partial: it lacks a-1: [BadData]"), None);
    assert_eq!(of_warning("orders-2: table `a`.`b`: [BadData] it is corrupt"), Some(Damage::Data));
    assert_eq!(Note::from(format!("warning: {}", bad_object("a manifest"))).damage(), Some(Damage::Object));
}

#[test]
fn bad_object_is_recognized_in_any_words() {
    assert_eq!(ending(&format!("orders-2: {}", bad_object("wrong checksum"))), Ending::BadObject);
}

#[test]
fn holdings_are_read_back_unless_cut_short() {
    let mut holdings = Holdings::default();
    assert_eq!(Note::from(holdings.to_string()).reported_holdings(), Some(&holdings));
    holdings.add(["c", "a"].map(str::to_owned).iter());
    holdings.add(["x".to_owned()].iter());
    assert_eq!(["a", "c", "d", "x", "y"].map(|name| holdings.lacks(name)), [false, false, true, false, true]);

    let error = Note::from(format!("orders-0: {holdings}"));
    assert_eq!(error, "orders-0: the destination lists [a to c, x to x]");
    assert_eq!(error.holdings_at_end(), Some(&holdings));
    assert_eq!(error.reported_holdings(), None);
    assert_eq!(Note::from(&error[..error.len() - 1]).holdings_at_end(), None);
}
