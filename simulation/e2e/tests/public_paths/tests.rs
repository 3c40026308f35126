//! Tests of the check itself, on small sources.

use super::list::List;
use super::{Mismatch, check, read};
use std::collections::BTreeMap;

/// Each `NAME/lib.rs` is a library.
fn workspace(files: &[(&str, &str)]) -> BTreeMap<String, List> {
    let directory = tempfile::tempdir().expect("a directory");
    let mut roots = BTreeMap::new();
    for (name, text) in files {
        let file = directory.path().join(name);
        std::fs::create_dir_all(file.parent().expect("a parent")).expect("a directory");
        std::fs::write(&file, text).expect("a file");
        if let Some(library) = name.strip_suffix("/lib.rs") {
            roots.insert(library.to_owned(), file);
        }
    }
    read::libraries(&roots).lists()
}

fn library(source: &str) -> BTreeMap<String, List> {
    workspace(&[("a/lib.rs", source)])
}

/// Without the line of the root module.
fn lines(source: &str) -> Vec<String> {
    library(source)["a"].to_string().lines().skip(1).map(str::to_owned).collect()
}

#[test]
fn members_of_types_and_traits_are_listed() {
    let source = "
        #[non_exhaustive] pub enum E { V(u8) }
        pub struct S { pub size: u8, secret: u8 }
        impl S { pub fn size(&self) -> fn() { || () } fn hidden() {} }
        pub trait T { fn needed(); fn provided() {} }
    ";
    assert_eq!(
        lines(source),
        [
            "a::E enum",
            "a::E::V exhaustive variant",
            "a::E::V::0 field",
            "a::S struct",
            "a::S::size field fn",
            "a::T trait",
            "a::T::needed fn",
            "a::T::provided default fn"
        ]
    );
}

#[test]
fn private_internal_and_test_items_are_left_out() {
    let source = "
        mod private { pub fn unreachable() {} }
        pub(crate) fn restricted() {}
        #[cfg(test)] pub mod tests;
        pub mod internal { pub fn shared() {} pub fn offered() {} }
        pub use internal::offered;
        #[doc(hidden)] pub fn hidden() {}
    ";
    assert_eq!(lines(source), ["a::hidden fn", "a::offered fn"]);
}

#[test]
fn moved_and_re_exported_item_keeps_its_lines() {
    let before = library("pub struct S { pub port: u16 } impl S { pub fn new() {} }");
    let after = workspace(&[
        ("a/lib.rs", "pub use b::Renamed as S;"),
        ("b/lib.rs", "mod types; pub use crate::types::*;"),
        ("b/types/mod.rs", "mod methods; pub struct Renamed { pub port: u16 }"),
        ("b/types/methods.rs", "use super::*; impl Renamed { pub fn new() {} }"),
    ]);
    assert_eq!(after["a"].to_string(), before["a"].to_string());
}

#[test]
fn glob_skips_restricted_and_shadowed_names() {
    let source = "
        mod inner { pub use super::*; pub fn open() {} pub fn shadowed() {} pub(crate) fn restricted() {} }
        pub use inner::*;
        fn shadowed() {}
    ";
    assert_eq!(lines(source), ["a::open fn"]);
}

#[test]
fn imports_resolve_in_their_own_namespace() {
    let source = "
        mod outer { mod run { pub fn run() {} } pub use run::run; }
        pub use outer::run;
        mod chitchat { pub mod wire {} pub fn wire() {} }
        pub use chitchat::wire::{self};
        pub use ::chitchat::Envelope;
    ";
    assert_eq!(lines(source), ["a::Envelope external", "a::run fn", "a::wire mod"]);
}

#[test]
fn items_from_known_macros_are_listed() {
    let source = r#"
        pub struct KindId(u8);
        kinds! { PODS = 0 }
        section! { S at "spec.s" in (p => p.s), with { sub: Sub } text { "at" when: time::Cron, } }
        macro_rules! section { () => { impl $name { pub const SECTION: u8 = 0; } } }
        macro_rules! text_newtype { () => { impl $name { pub fn new() {} } } }
        text_newtype! { #[doc = "An ID."] Uid }
        macro_rules! register { () => { pub static ALL: u8 = 0; } }
        register![];
    "#;
    assert_eq!(
        lines(source),
        [
            "a::ALL static",
            "a::KindId struct",
            "a::KindId::PODS const",
            "a::S exhaustive struct",
            "a::S::SECTION const",
            "a::S::sub field",
            "a::S::when field",
            "a::Uid struct",
            "a::Uid::new fn"
        ]
    );
}

#[test]
#[should_panic(expected = "other! declares public items")]
fn unknown_macro_with_public_items_is_refused() {
    library("macro_rules! other { () => { pub struct S; } } other!();");
}

#[test]
fn addition_fails_until_it_is_regenerated() {
    let lists = tempfile::tempdir().expect("a directory");
    assert_eq!(check(lists.path(), &library("#[non_exhaustive] pub struct S {}"), true), Ok(()));
    let grown = library("#[non_exhaustive] pub struct S { pub new: u8 }");
    assert_eq!(check(lists.path(), &grown, false), Err(Mismatch::Unlisted(vec!["a::S::new field".to_owned()])));
    assert_eq!(check(lists.path(), &grown, true), Ok(()));
    assert_eq!(check(lists.path(), &grown, false), Ok(()));
}

#[test]
fn regenerating_accepts_no_break() {
    for (before, after, expected) in [
        ("pub fn f() {}", "", "removed: a::f fn"),
        ("pub struct S {}", "pub struct S { new: u8 }", "removed: a::S exhaustive"),
        ("pub enum E {}", "#[non_exhaustive] pub enum E {}", "removed: a::E exhaustive"),
        ("pub struct S {}", "pub struct S { pub new: u8 }", "added to an exhaustive type: a::S::new"),
        ("pub enum E {}", "pub enum E { New }", "added to an exhaustive type: a::E::New"),
        ("pub trait T {}", "pub trait T { fn new(); }", "added without a default: a::T::new"),
        ("pub trait T { fn f() {} }", "pub trait T { fn f(); }", "removed: a::T::f default"),
    ] {
        let lists = tempfile::tempdir().expect("a directory");
        assert_eq!(check(lists.path(), &library(before), true), Ok(()));
        assert_eq!(check(lists.path(), &library(after), true), Err(Mismatch::Breaks(vec![expected.to_owned()])));
        assert_eq!(check(lists.path(), &library(before), false), Ok(()), "the list was overwritten");
    }
}

#[test]
fn removed_library_is_a_break() {
    let lists = tempfile::tempdir().expect("a directory");
    assert_eq!(check(lists.path(), &library(""), true), Ok(()));
    assert_eq!(check(lists.path(), &workspace(&[]), true), Err(Mismatch::Breaks(vec!["removed: a mod".to_owned()])));
}
