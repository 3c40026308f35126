//! Compiles and evaluates a rule's CEL expression.
//!
//! The `cel` crate has neither a type checker nor an evaluation budget. So only operators on numbers and booleans are accepted,
//! and their types are checked here. Without loops, an evaluation takes time in proportion to the length of the text.

use super::facts::{self, Fact, Missing};
use super::measure::Measure;
use super::range::{self, Range};
use super::sample::Sample;
use crate::policy::fault::quoted;
use crate::policy::nearest;
use cel::common::ast::{CallExpr, Expr, IdedExpr, LiteralValue, operators as op};
use cel::parser::PrattParser;
use cel::{Context, Value};
use std::fmt;

/// The longest expression.
pub const MAX_EXPRESSION_BYTES: usize = 500;
/// How deeply operators may be nested, which bounds the stack that an evaluation needs.
const MAX_DEPTH: u16 = 12;

const SUPPORTED: &str = "use facts, numbers, comparisons, + - * /, && || ! and ?:";

/// A checked expression that is true or false.
#[derive(Debug, Clone)]
pub struct Expression {
    text: String,
    tree: IdedExpr,
    /// The facts that it names. The tree refers to them by index.
    facts: Vec<(String, Fact)>,
}

/// Why an expression is rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpressionError {
    /// What was found, and at which character. It completes "the expression is …".
    pub found: String,
    /// What to do about it.
    pub remedy: String,
}

fn error(found: impl Into<String>, remedy: impl Into<String>) -> ExpressionError {
    ExpressionError { found: found.into(), remedy: remedy.into() }
}

impl Expression {
    /// Parses and checks an expression.
    ///
    /// # Errors
    /// With the first thing that is wrong with it.
    pub fn compile(text: &str) -> Result<Self, ExpressionError> {
        let text = text.trim();
        if text.len() > MAX_EXPRESSION_BYTES {
            return Err(error(format!("longer than {MAX_EXPRESSION_BYTES} bytes"), "split it into several rules"));
        }
        if let Some((at, found)) =
            text.char_indices().find(|(_, c)| !c.is_ascii_graphic() && !matches!(c, ' ' | '\n' | '\t'))
        {
            return Err(error(format!("using {found:?} at character {}", at + 1), SUPPORTED));
        }
        let mut tree = PrattParser::new().max_recursion_depth(4 * MAX_DEPTH).parse(text).map_err(|errors| {
            let (line, column) = errors.errors.first().map_or((1, 1), |error| error.pos);
            let before: usize = text.split_inclusive('\n').take(line.max(1).unsigned_abs() - 1).map(str::len).sum();
            error(
                format!("malformed at character {}", before + column.max(1).unsigned_abs()),
                "write it like \"disk.usedPercent.max > 75 && cluster.members < 9\"",
            )
        })?;
        let mut checker = Checker { text, facts: Vec::new() };
        match checker.check(&mut tree.expr, 0)? {
            Type::Boolean => Ok(Self { text: text.to_owned(), tree, facts: checker.facts }),
            Type::Number => Err(error("a number", "compare it, for example with \"> 75\"")),
        }
    }

    /// The expression as it was written.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The measures behind its facts.
    pub(crate) fn measures(&self) -> Vec<Measure> {
        self.facts.iter().filter_map(|(_, fact)| fact.measure()).collect()
    }

    pub(super) fn values(&self, sample: &Sample, missing: Missing) -> Vec<(&str, Option<f64>)> {
        self.facts.iter().map(|(name, fact)| (name.as_str(), fact.range(sample, missing).exact())).collect()
    }

    pub(super) fn why_unknown(&self, sample: &Sample) -> Option<String> {
        self.facts.iter().find_map(|(_, fact)| fact.why_unknown(sample))
    }

    pub(super) fn truth(&self, sample: &Sample, missing: Missing) -> Option<bool> {
        let ranges: Vec<Range> = self.facts.iter().map(|(_, fact)| fact.range(sample, missing)).collect();
        let mut context = Context::empty();
        for (index, range) in ranges.iter().enumerate() {
            let Some(value) = range.exact() else { return self.truth_within(&ranges) };
            context.add_variable_from_value(variable(index), value);
        }
        if let Ok(Value::Bool(value)) = context.resolve(&self.tree) { Some(value) } else { None }
    }

    /// CEL has no ranges, so facts that are not exact need an evaluation of their own.
    fn truth_within(&self, ranges: &[Range]) -> Option<bool> {
        let range_of = |name: &str| {
            let found = ranges.iter().enumerate().find(|(index, _)| variable(*index) == name);
            found.map_or(Range::ANY, |(_, range)| *range)
        };
        range::truth(&self.tree.expr, &range_of)
    }
}

impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Expression {}

impl fmt::Display for Expression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text.split_whitespace().collect::<Vec<_>>().join(" "))
    }
}

fn variable(index: usize) -> String {
    format!("fact{index}")
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Type {
    Boolean,
    Number,
}

struct Checker<'a> {
    text: &'a str,
    facts: Vec<(String, Fact)>,
}

impl Checker<'_> {
    /// Returns the type. Facts become variables, and integers become doubles, because CEL has no arithmetic that mixes the two.
    fn check(&mut self, expr: &mut Expr, depth: u16) -> Result<Type, ExpressionError> {
        if depth > MAX_DEPTH {
            return Err(error(format!("nested more than {MAX_DEPTH} operators deep"), "simplify it"));
        }
        if let Some(name) = dotted_name(expr) {
            *expr = Expr::Ident(variable(self.fact(name)?));
            return Ok(Type::Number);
        }
        if let Expr::Literal(LiteralValue::Int(number)) = expr {
            *expr = Expr::Literal(LiteralValue::Double((i64::from(*number) as f64).into()));
        }
        match expr {
            Expr::Literal(LiteralValue::Double(_)) => Ok(Type::Number),
            Expr::Literal(LiteralValue::Boolean(_)) => Ok(Type::Boolean),
            Expr::Call(call) => self.operator(call, depth),
            Expr::Literal(_)
            | Expr::Unspecified
            | Expr::Comprehension(_)
            | Expr::Ident(_)
            | Expr::List(_)
            | Expr::Map(_)
            | Expr::Select(_)
            | Expr::Struct(_) => Err(error("using text, a list, a map or a macro", SUPPORTED)),
        }
    }

    fn operator(&mut self, call: &mut CallExpr, depth: u16) -> Result<Type, ExpressionError> {
        use Type::{Boolean, Number};
        let name = call.func_name.as_str();
        if name.starts_with(char::is_alphabetic) {
            return Err(error(format!("calling {}", self.locate(name)), SUPPORTED));
        }
        let types: Vec<Type> =
            call.args.iter_mut().map(|arg| self.check(&mut arg.expr, depth + 1)).collect::<Result<_, _>>()?;
        match (name, types.as_slice()) {
            (op::ADD | op::SUBSTRACT | op::MULTIPLY | op::DIVIDE, [Number, Number]) | (op::NEGATE, [Number]) => {
                Ok(Number)
            }
            (op::LESS | op::LESS_EQUALS | op::GREATER | op::GREATER_EQUALS, [Number, Number])
            | (op::LOGICAL_AND | op::LOGICAL_OR, [Boolean, Boolean])
            | (op::LOGICAL_NOT, [Boolean]) => Ok(Boolean),
            (op::EQUALS | op::NOT_EQUALS, [left, right]) if left == right => Ok(Boolean),
            (op::CONDITIONAL, [Boolean, then, otherwise]) if then == otherwise => Ok(*then),
            _ => {
                let operands: Vec<&str> =
                    types.iter().map(|operand| if *operand == Number { "a number" } else { "a boolean" }).collect();
                Err(error(
                    format!("applying {} to {}", name.replace(['_', '@'], ""), operands.join(" and ")),
                    SUPPORTED,
                ))
            }
        }
    }

    /// The index of a fact.
    fn fact(&mut self, name: String) -> Result<usize, ExpressionError> {
        let Some(fact) = Fact::named(&name) else {
            let known = facts::names();
            let known: Vec<&str> = known.iter().map(String::as_str).collect();
            let spelled = name.replace(".average", ".mean").replace(".avg", ".mean").replace(".total", ".sum");
            let meant =
                known.iter().copied().find(|known| known.starts_with(&spelled)).or_else(|| nearest(&spelled, &known));
            let remedy = meant.map_or("docs/reference/policy.md lists the facts".to_owned(), |meant| {
                format!("did you mean {meant}?")
            });
            return Err(error(format!("using the unknown name {}", self.locate(&name)), remedy));
        };
        Ok(self.facts.iter().position(|(_, known)| *known == fact).unwrap_or_else(|| {
            self.facts.push((name, fact));
            self.facts.len() - 1
        }))
    }

    /// A name with its position. The parser keeps no positions, so the text is searched for the whole name.
    fn locate(&self, name: &str) -> String {
        let is_part = |c: char| c.is_alphanumeric() || matches!(c, '.' | '_');
        let mut starts = self.text.match_indices(name).map(|(at, _)| at);
        let is_whole =
            |at: &usize| !self.text[..*at].ends_with(is_part) && !self.text[at + name.len()..].starts_with(is_part);
        let at = starts.clone().find(is_whole).or_else(|| starts.next());
        format!("{}{}", quoted(name), at.map(|at| format!(" at character {}", at + 1)).unwrap_or_default())
    }
}

fn dotted_name(expr: &Expr) -> Option<String> {
    if let Expr::Select(select) = expr {
        let parent = dotted_name(&select.operand.expr).filter(|_| !select.test)?;
        return Some(format!("{parent}.{}", select.field));
    }
    if let Expr::Ident(name) = expr { Some(name.clone()) } else { None }
}
