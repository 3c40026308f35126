//! `-o json` for the commands that act and then say what they did. Several have released argument types, which cannot grow.
//!
//! While a report is collected, the command's text goes to standard error. The last text becomes the field `message`.

use super::{Done, Output, document, say};
use clap::{Arg, ArgMatches, value_parser};
use serde::Serialize;
use serde_json::{Map, Value, json};
use std::cell::RefCell;

const FLAG: &str = "report";

thread_local! {
    /// A command runs on one thread.
    static FIELDS: RefCell<Option<Map<String, Value>>> = const { RefCell::new(None) };
}

pub(super) fn flag() -> Arg {
    let flag = Arg::new(FLAG).short('o').long("output").value_name("OUTPUT");
    flag.value_parser(value_parser!(Output)).default_value("text").help("Output format")
}

/// Starts collecting, if the command has [`flag`] and it asks for a document.
pub(super) fn begin(command: &ArgMatches) -> Option<Output> {
    let output = *command.try_get_one::<Output>(FLAG).ok()??;
    match output {
        Output::Text | Output::Wide => None,
        Output::Json | Output::Yaml => {
            FIELDS.set(Some(Map::new()));
            Some(output)
        }
    }
}

/// Adds a field to the report, if there is one. The first value stays.
pub(super) fn field(name: &str, value: impl Serialize) {
    FIELDS.with_borrow_mut(|fields| {
        if let Some(fields) = fields {
            fields.entry(name).or_insert(json!(value));
        }
    });
}

/// Takes a text that was meant for standard output. False if no report is collected.
pub(super) fn divert(text: &str) -> bool {
    FIELDS.with_borrow_mut(|fields| {
        let Some(fields) = fields else { return false };
        eprint!("{text}");
        fields.insert("message".to_owned(), text.trim().into());
        true
    })
}

/// Prints the report of a command that has succeeded.
pub(super) fn finish(output: Option<Output>, done: Done) -> Done {
    let fields = FIELDS.take();
    let code = done?;
    if let Some(output) = output {
        say(&document(&fields, output)?)?;
    }
    Ok(code)
}
