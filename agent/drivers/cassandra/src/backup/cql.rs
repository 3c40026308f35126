//! Reads and rewrites the statements that `DESCRIBE` prints. Names and literals are never taken for syntax.

use crate::quote::name as quoted;
use std::collections::BTreeMap;

/// A word, a quoted name, a literal or a single other character.
#[derive(Clone, Copy)]
struct Token<'a> {
    text: &'a str,
    start: usize,
}

impl Token<'_> {
    fn is(self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    fn end(self) -> usize {
        self.start + self.text.len()
    }

    /// The name that it stands for.
    fn name(self) -> Option<String> {
        if let Some(inner) = self.text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            return Some(inner.replace("\"\"", "\""));
        }
        self.text.starts_with(|c: char| c.is_ascii_alphabetic()).then(|| self.text.to_ascii_lowercase())
    }

    fn names(self, name: &str) -> bool {
        self.name().is_some_and(|own| own == name)
    }
}

fn tokens(cql: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut rest = cql.trim_start();
    while let Some(first) = rest.chars().next() {
        let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let length = if first == '\'' || first == '"' {
            quoted_length(rest, first)
        } else if let Some(body) = rest.strip_prefix("$$") {
            body.find("$$").map_or(rest.len(), |end| end + 4)
        } else if is_word(first) {
            rest.find(|c| !is_word(c)).unwrap_or(rest.len())
        } else {
            first.len_utf8()
        };
        tokens.push(Token { text: &rest[..length], start: cql.len() - rest.len() });
        rest = rest[length..].trim_start();
    }
    tokens
}

/// A doubled quote stands for itself.
fn quoted_length(text: &str, quote: char) -> usize {
    let mut end = 0;
    while text[end..].starts_with(quote) {
        end = text[end + 1..].find(quote).map_or(text.len(), |found| end + found + 2);
    }
    end
}

/// Splits tokens at a separator that is outside these brackets.
fn split_outside<'a, 't>(tokens: &'a [Token<'t>], separator: &str, open: &str, close: &str) -> Vec<&'a [Token<'t>]> {
    let mut depth = 0_i32;
    let is_separator = |token: &Token<'_>| {
        depth += i32::from(token.text.len() == 1 && open.contains(token.text));
        depth -= i32::from(token.text.len() == 1 && close.contains(token.text));
        depth == 0 && token.is(separator)
    };
    tokens.split(is_separator).filter(|part| !part.is_empty()).collect()
}

fn text<'a>(cql: &'a str, tokens: &[Token<'_>]) -> &'a str {
    match (tokens.first(), tokens.last()) {
        (Some(first), Some(last)) => &cql[first.start..last.end()],
        (_, _) => "",
    }
}

/// Replaces tokens, which are given in order, by quoted names.
fn with_names<'a>(cql: &str, names: impl IntoIterator<Item = (Token<'a>, &'a str)>) -> String {
    let mut result = String::new();
    let mut copied = 0;
    for (token, name) in names {
        result.push_str(&cql[copied..token.start]);
        result.push_str(&quoted(name));
        copied = token.end();
    }
    result + &cql[copied..]
}

/// The statements, without their semicolons.
pub(super) fn statements(cql: &str) -> Vec<&str> {
    split_outside(&tokens(cql), ";", "", "").into_iter().map(|statement| text(cql, statement)).collect()
}

/// Renames a keyspace wherever it is created or qualifies a name.
pub(super) fn in_keyspace(cql: &str, from: &str, to: &str) -> String {
    let tokens = tokens(cql);
    let is_keyspace = |at: usize| at == 2 && tokens[1].is("KEYSPACE") || tokens.get(at + 1).is_some_and(|t| t.is("."));
    let found = tokens.iter().enumerate().filter(|(at, token)| token.names(from) && is_keyspace(*at));
    with_names(cql, found.map(|(_, token)| (*token, to)))
}

/// Renames the table of the statements that create a table or an index.
pub(super) fn for_table(cql: &str, to: &str) -> String {
    let tokens = tokens(cql);
    let found = tokens.windows(4).filter(|w| (w[0].is("TABLE") || w[0].is("ON")) && w[2].is("."));
    with_names(cql, found.map(|window| (window[3], to)))
}

/// Renames the index that a statement creates.
pub(super) fn for_index(cql: &str, to: &str) -> String {
    with_names(cql, tokens(cql).windows(2).find(|pair| pair[1].is("ON")).map(|pair| (pair[0], to)))
}

/// What an index covers and how: all that follows its table's name.
pub(super) fn index_definition(cql: &str) -> Vec<&str> {
    tokens(cql).into_iter().skip_while(|token| !token.is("(")).map(|token| token.text).collect()
}

/// Whether an index covers this column.
pub(super) fn index_covers(cql: &str, column: &str) -> bool {
    definitions(&tokens(cql)).into_iter().flatten().any(|token| token.names(column))
}

/// Changes the options of a `CREATE TABLE` or `CREATE MATERIALIZED VIEW`. One without a new value is removed.
pub(super) fn with_options(create: &str, changes: &[(&str, Option<String>)]) -> String {
    let tokens = tokens(create);
    let parts = split_outside(&tokens, "WITH", "({[", ")}]");
    let [head, options] = parts[..] else { return create.to_owned() };
    let mut options = split_outside(options, "AND", "({[", ")}]");
    options.retain(|option| changes.iter().all(|(name, _)| !option[0].is(name)));
    let kept = options.into_iter().map(|option| text(create, option).to_owned());
    let added = changes.iter().filter_map(|(name, value)| Some(format!("{name} = {}", value.as_ref()?)));
    let options: Vec<String> = kept.chain(added).collect();
    let head = text(create, head);
    if options.is_empty() { head.to_owned() } else { format!("{head} WITH {}", options.join(" AND ")) }
}

/// The value of an option of a `CREATE TABLE`.
pub(super) fn option<'a>(create: &'a str, name: &str) -> Option<&'a str> {
    let tokens = tokens(statements(create).first()?);
    let options = *split_outside(&tokens, "WITH", "({[", ")}]").get(1)?;
    let option = split_outside(options, "AND", "({[", ")}]").into_iter().find(|option| option[0].is(name))?;
    Some(text(create.trim_start(), option.get(2..)?))
}

/// The columns of a table or the fields of a type, and the table's `PRIMARY KEY` clause.
fn definitions<'a, 't>(tokens: &'a [Token<'t>]) -> Vec<&'a [Token<'t>]> {
    let Some(open) = tokens.iter().position(|token| token.is("(")) else { return Vec::new() };
    let mut depth = 0;
    let is_close = |token: &Token<'_>| {
        depth += i32::from(token.is("(")) - i32::from(token.is(")"));
        depth == 0
    };
    let length = tokens[open..].iter().position(is_close).unwrap_or(1);
    split_outside(&tokens[open + 1..open + length], ",", "(<{[", ")>}]")
}

/// The name of the type or function that a statement creates.
pub(super) fn created_name(cql: &str) -> Option<String> {
    tokens(cql).windows(2).find(|pair| pair[0].is("."))?[1].name()
}

/// The fields of a type, each with its own type.
pub(super) fn fields(cql: &str) -> Vec<&str> {
    definitions(&tokens(cql)).into_iter().map(|field| text(cql, field)).collect()
}

/// The names in the types and masks of a table's columns or a type's fields.
pub(super) fn used_names(cql: &str) -> Vec<String> {
    let tokens = tokens(cql);
    let columns = definitions(&tokens).into_iter().filter(|definition| !definition[0].is("PRIMARY"));
    let mut names: Vec<String> = columns.flat_map(|column| &column[1..]).filter_map(|token| token.name()).collect();
    // A column that was dropped and added again follows in statements of its own.
    for added in split_outside(&tokens, ";", "", "").into_iter().skip(1) {
        names.extend(added.iter().skip_while(|token| !token.is("ADD")).skip(2).filter_map(|token| token.name()));
    }
    names
}

/// The first column of a table's partition key.
pub(super) fn first_key_column(create: &str) -> Option<String> {
    let tokens = tokens(create);
    let key = definitions(&tokens).into_iter().find(|definition| definition.iter().any(|token| token.is("PRIMARY")))?;
    if key[0].is("PRIMARY") { key.iter().skip(2).find_map(|token| token.name()) } else { key[0].name() }
}

/// Renames a column of the partition key in a `CREATE TABLE`.
pub(super) fn with_key_column(create: &str, from: &str, to: &str) -> String {
    let tokens = tokens(create);
    let mut places: Vec<Token<'_>> = Vec::new();
    for definition in definitions(&tokens) {
        places.extend(if definition[0].is("PRIMARY") {
            definition.get(2..).unwrap_or_default()
        } else {
            &definition[..1]
        });
    }
    with_names(create, places.into_iter().filter(|token| token.names(from)).map(|token| (token, to)))
}

/// When each of a table's columns was last dropped, in milliseconds, which is all that Cassandra stores.
pub(super) fn drop_times(cql: &str) -> BTreeMap<String, i64> {
    let time = |statement: &[Token<'_>]| match statement {
        [.., drop, column, _, _, micros] if drop.is("DROP") => {
            Some((column.name()?, micros.text.parse::<i64>().ok()? / 1000))
        }
        _ => None,
    };
    split_outside(&tokens(cql), ";", "", "").into_iter().filter_map(time).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = "CREATE TABLE k.k (\n key int,\n \"a;\"\"\" map<text, frozen<key>>,\n v text,\n PRIMARY KEY ((key, \"a;\"\"\"))\n) \
        WITH COMPACT STORAGE\n AND ID = 1b-2c\n AND comment = 'it''s; k.k WITH ID = AND é'\n AND gc_grace_seconds = 5;\n\
        ALTER TABLE k.k DROP v USING TIMESTAMP 1700000000123456;\nALTER TABLE k.k ADD v frozen<later>;";

    #[test]
    fn options_change_and_literals_stay() {
        let statements = statements(TABLE);
        assert_eq!(statements.len(), 3);
        let create = with_options(statements[0], &[("ID", None), ("gc_grace_seconds", Some("9".into()))]);
        let (_, options) = create.split_once(") WITH ").expect("options");
        assert_eq!(options, "COMPACT STORAGE AND comment = 'it''s; k.k WITH ID = AND é' AND gc_grace_seconds = 9");
        assert_eq!(option(TABLE, "gc_grace_seconds"), Some("5"));
    }

    #[test]
    fn renaming_reaches_every_statement_and_no_literal() {
        let renamed = for_table(&in_keyspace(TABLE, "k", "New"), "t");
        assert_eq!(renamed.matches("TABLE \"New\".\"t\" ").count(), 3, "{renamed}");
        assert!(renamed.contains("; k.k WITH"));
        let function = "CREATE FUNCTION k.f(k int) RETURNS int LANGUAGE java AS $$return k.x;$$;";
        assert_eq!(
            statements(&in_keyspace(function, "k", "n")),
            [function.replacen("k.f", "\"n\".f", 1).trim_end_matches(';')]
        );
        assert_eq!(in_keyspace("CREATE KEYSPACE k WITH a = 'k'", "k", "n"), "CREATE KEYSPACE \"n\" WITH a = 'k'");
        assert_eq!(for_index("CREATE INDEX i ON k.t (i)", "j"), "CREATE INDEX \"j\" ON k.t (i)");
    }

    #[test]
    fn key_column_is_renamed_and_a_type_of_that_name_is_not() {
        assert_eq!(first_key_column(TABLE).as_deref(), Some("key"));
        let gated = with_key_column(TABLE, "key", "g");
        assert!(gated.contains("\n \"g\" int,") && gated.contains("KEY ((\"g\", ") && gated.contains("frozen<key>"));
        assert_eq!(first_key_column("CREATE TABLE k.t (v int, \"Id\" int PRIMARY KEY)").as_deref(), Some("Id"));
    }

    #[test]
    fn types_and_drops_are_found() {
        let used = used_names(TABLE);
        assert!(
            ["key", "later"].iter().all(|name| used.contains(&(*name).to_owned())) && !used.contains(&"v".to_owned())
        );
        assert_eq!(drop_times(TABLE), BTreeMap::from([("v".to_owned(), 1_700_000_000_123)]));
        assert_eq!(fields("CREATE TYPE k.a (\n b map<int, int>,\n c text\n);"), ["b map<int, int>", "c text"]);
    }
}
