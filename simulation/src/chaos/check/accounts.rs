//! Checks that transfers between accounts never change their total.

use super::{Status, Verdict};
use crate::chaos::history::{Call, Operation, Outcome, Reply};
use crate::chaos::workload::{ACCOUNTS, OPENING_BALANCE};

const CHECK: &str = "Transfers never change the total";
const TOTAL: i64 = (ACCOUNTS * OPENING_BALANCE) as i64;

/// Passes if every answered read found the opening total, and one of them followed an acknowledged transfer.
pub(in crate::chaos) fn check(operations: &[Operation]) -> Verdict {
    let mut transfers = 0;
    let mut reads = 0;
    let mut was_tested = false;
    let mut violations = Vec::new();
    for operation in operations {
        if matches!(operation.call, Call::Transfer { .. }) && operation.is_acknowledged() {
            transfers += 1;
        }
        if let Outcome::Ok(Reply::Total(total)) = operation.outcome {
            reads += 1;
            was_tested |= transfers > 0;
            if total != TOTAL {
                violations.push(vec![operation.clone()]);
            }
        }
    }
    let status = if !violations.is_empty() {
        Status::Violated
    } else if was_tested {
        Status::Passed
    } else {
        Status::Undecided
    };
    let wrong = violations.len();
    let detail = format!("{transfers} transfers were acknowledged; {wrong} of {reads} totals differ from {TOTAL}");
    Verdict { check: CHECK, status, detail, violations }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::build::{ok, read_back, unknown};

    const TRANSFER: Call = Call::Transfer { from: 0, to: 1, amount: 5 };

    #[test]
    fn one_wrong_total_is_a_violation_even_if_it_heals() {
        let transfer = ok(0, 1, TRANSFER, Reply::Applied);
        let wrong = ok(2, 3, Call::ReadTotal, Reply::Total(TOTAL - 5));
        let right = read_back(Call::ReadTotal, Reply::Total(TOTAL));
        assert_eq!(check(&[transfer.clone(), right.clone()]).status, Status::Passed);
        let verdict = check(&[transfer, wrong.clone(), right]);
        assert_eq!(verdict.status, Status::Violated);
        assert_eq!(verdict.violations, [[wrong]]);
    }

    #[test]
    fn run_without_a_transfer_and_a_later_read_is_undecided() {
        let read = ok(2, 3, Call::ReadTotal, Reply::Total(TOTAL));
        assert_eq!(check(&[unknown(0, 1, TRANSFER), read.clone()]).status, Status::Undecided);
        assert_eq!(check(&[read, ok(4, 5, TRANSFER, Reply::Applied)]).status, Status::Undecided);
    }
}
