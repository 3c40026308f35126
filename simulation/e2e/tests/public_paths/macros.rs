//! The public items that this workspace's macros declare.

use proc_macro2::{TokenStream, TokenTree};

/// Source text with the same public paths as the call's expansion. `rules` is empty for a macro of another crate.
pub(super) fn outline(name: &str, rules: TokenStream, arguments: TokenStream) -> String {
    let rules = words(rules);
    let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
    let arguments = words(arguments);
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let fixed = fixed_items(&rules);
    match name {
        "register" => fixed,
        "kinds" => format!("impl KindId {{ {} {fixed} }}", constants(&arguments)),
        // The enum is only in `internal`, so its variants are not listed.
        "measures" => format!("pub enum Measure {{}} impl Measure {{ {fixed} }}"),
        "text_newtype" => {
            let name = arguments.last().expect("the type's name");
            format!("pub struct {name}(()); impl {name} {{ {fixed} }}")
        }
        "section" => {
            let name = arguments.windows(2).find(|pair| pair[1] == "at").expect("the section's name")[0];
            format!("pub struct {name} {{ {} }} impl {name} {{ {fixed} }}", fields(&arguments))
        }
        _ => {
            let is_public = rules.windows(2).chain(arguments.windows(2)).any(|pair| pair[0] == "pub" && pair[1] != "(");
            assert!(!is_public, "{name}! declares public items: describe them in {}", file!());
            String::new()
        }
    }
}

/// The public items whose names are written in the rules.
fn fixed_items(rules: &[&str]) -> String {
    let mut items = Vec::new();
    for window in rules.windows(4) {
        match *window {
            ["pub", "fn", name, _] | ["pub", "const" | "async", "fn", name] => {
                items.push(format!("pub fn {name}() {{}}"))
            }
            ["pub", kind @ ("const" | "static"), name, ":"] => items.push(format!("pub {kind} {name}: () = ();")),
            _ => {}
        }
    }
    items.concat()
}

/// A constant for each `NAME = value`.
fn constants(arguments: &[&str]) -> String {
    let mut constants = Vec::new();
    for window in arguments.windows(2) {
        if let [name, "="] = *window {
            constants.push(format!("pub const {name}: () = ();"));
        }
    }
    constants.concat()
}

/// A field for each `name: Type`.
fn fields(arguments: &[&str]) -> String {
    let mut fields = Vec::new();
    for window in arguments.windows(3) {
        // The `::` of a path is two tokens.
        if let [name, ":", next] = *window
            && name != ":"
            && next != ":"
        {
            fields.push(format!("pub {name}: (),"));
        }
    }
    fields.concat()
}

/// The text of each token. Every kind of bracket becomes a parenthesis.
fn words(tokens: TokenStream) -> Vec<String> {
    let mut all = Vec::new();
    for token in tokens {
        if let TokenTree::Group(group) = &token {
            all.push("(".to_owned());
            all.extend(words(group.stream()));
            all.push(")".to_owned());
        } else {
            all.push(token.to_string());
        }
    }
    all
}
