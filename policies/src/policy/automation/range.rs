//! Evaluates an expression whose facts are known only within bounds, because some members have not reported.

use cel::common::ast::{Expr, LiteralValue, operators as op};

/// The values that a number can have.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Range {
    pub(super) low: f64,
    pub(super) high: f64,
}

impl Range {
    pub(super) const ANY: Self = Self { low: f64::NEG_INFINITY, high: f64::INFINITY };

    pub(super) fn exactly(value: f64) -> Self {
        Self { low: value, high: value }
    }

    pub(super) fn exact(self) -> Option<f64> {
        (self.low == self.high).then_some(self.low)
    }

    /// The extremes of an arithmetic operation are at the corners of its operands.
    fn combine(self, other: Self, operation: fn(f64, f64) -> f64) -> Self {
        let corners = [
            operation(self.low, other.low),
            operation(self.low, other.high),
            operation(self.high, other.low),
            operation(self.high, other.high),
        ];
        if corners.iter().any(|corner| corner.is_nan()) {
            return Self::ANY;
        }
        Self {
            low: corners.into_iter().fold(f64::INFINITY, f64::min),
            high: corners.into_iter().fold(f64::NEG_INFINITY, f64::max),
        }
    }

    fn is_below(self, other: Self) -> Option<bool> {
        if self.high < other.low {
            return Some(true);
        }
        (self.low >= other.high).then_some(false)
    }

    fn equals(self, other: Self) -> Option<bool> {
        if self.high < other.low || other.high < self.low {
            return Some(false);
        }
        self.exact().and(other.exact()).map(|_| true)
    }
}

#[derive(Clone, Copy)]
enum Value {
    Number(Range),
    /// `None` is unknown.
    Truth(Option<bool>),
}

/// The value of a checked expression, if it is the same wherever its variables lie in their ranges.
pub(super) fn truth(expr: &Expr, variable: &dyn Fn(&str) -> Range) -> Option<bool> {
    match evaluate(expr, variable)? {
        Value::Truth(truth) => truth,
        Value::Number(_) => None,
    }
}

/// `None` for what the type check does not accept.
fn evaluate(expr: &Expr, variable: &dyn Fn(&str) -> Range) -> Option<Value> {
    match expr {
        Expr::Ident(name) => Some(Value::Number(variable(name))),
        Expr::Literal(LiteralValue::Double(number)) => Some(Value::Number(Range::exactly(f64::from(*number)))),
        Expr::Literal(LiteralValue::Boolean(truth)) => Some(Value::Truth(Some(bool::from(*truth)))),
        Expr::Call(call) => {
            let operands: Option<Vec<Value>> = call.args.iter().map(|arg| evaluate(&arg.expr, variable)).collect();
            apply(&call.func_name, &operands?)
        }
        Expr::Literal(_)
        | Expr::Unspecified
        | Expr::Comprehension(_)
        | Expr::List(_)
        | Expr::Map(_)
        | Expr::Select(_)
        | Expr::Struct(_) => None,
    }
}

fn apply(operator: &str, operands: &[Value]) -> Option<Value> {
    use Value::{Number, Truth};
    Some(match (operator, operands) {
        (op::NEGATE, [Number(a)]) => Number(Range { low: -a.high, high: -a.low }),
        (op::ADD, [Number(a), Number(b)]) => Number(Range { low: a.low + b.low, high: a.high + b.high }),
        (op::SUBSTRACT, [Number(a), Number(b)]) => Number(Range { low: a.low - b.high, high: a.high - b.low }),
        (op::MULTIPLY, [Number(a), Number(b)]) => Number(a.combine(*b, |a, b| a * b)),
        (op::DIVIDE, [Number(_), Number(b)]) if b.low <= 0.0 && b.high >= 0.0 => Number(Range::ANY),
        (op::DIVIDE, [Number(a), Number(b)]) => Number(a.combine(*b, |a, b| a / b)),
        (op::LESS, [Number(a), Number(b)]) => Truth(a.is_below(*b)),
        (op::GREATER, [Number(a), Number(b)]) => Truth(b.is_below(*a)),
        (op::LESS_EQUALS, [Number(a), Number(b)]) => Truth(not(b.is_below(*a))),
        (op::GREATER_EQUALS, [Number(a), Number(b)]) => Truth(not(a.is_below(*b))),
        (op::EQUALS, [a, b]) => Truth(equals(*a, *b)),
        (op::NOT_EQUALS, [a, b]) => Truth(not(equals(*a, *b))),
        (op::LOGICAL_NOT, [Truth(a)]) => Truth(not(*a)),
        (op::LOGICAL_AND, [Truth(a), Truth(b)]) => Truth(and(*a, *b)),
        (op::LOGICAL_OR, [Truth(a), Truth(b)]) => Truth(not(and(not(*a), not(*b)))),
        (op::CONDITIONAL, [Truth(Some(true)), then, _]) => *then,
        (op::CONDITIONAL, [Truth(Some(false)), _, otherwise]) => *otherwise,
        (op::CONDITIONAL, [_, Number(a), Number(b)]) => {
            Number(Range { low: a.low.min(b.low), high: a.high.max(b.high) })
        }
        (op::CONDITIONAL, [_, Truth(a), Truth(b)]) => Truth(if a == b { *a } else { None }),
        _ => return None,
    })
}

fn not(truth: Option<bool>) -> Option<bool> {
    truth.map(|truth| !truth)
}

fn and(a: Option<bool>, b: Option<bool>) -> Option<bool> {
    if a == Some(false) || b == Some(false) {
        return Some(false);
    }
    a.and(b)
}

fn equals(a: Value, b: Value) -> Option<bool> {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => a.equals(b),
        (Value::Truth(a), Value::Truth(b)) => Some(a? == b?),
        (Value::Number(_), Value::Truth(_)) | (Value::Truth(_), Value::Number(_)) => None,
    }
}
