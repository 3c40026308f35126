//! Reads `scale.schedule`.

use super::automation::{members, text};
use super::{Reader, Refusal};
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written, path_of};
use crate::policy::scaling::{Days, MAX_PERIODS, Period, SCHEDULE, TimeOfDay};

impl Reader {
    pub(in crate::policy) fn schedule(&mut self, node: &Node) {
        let path = SCHEDULE.path;
        let Written::List(items) = &node.value else {
            let remedy = "start each period with \"- min: …\", or write []".into();
            return self.push(node.at, path, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
        };
        if items.len() > MAX_PERIODS {
            let found = format!("{} periods", items.len());
            let limit = format!("be at most {MAX_PERIODS}");
            return self.push(node.at, path, FaultKind::OutOfBounds, found, limit, "list several days in one".into());
        }
        for (index, item) in items.iter().enumerate() {
            let period = self.period(item, &format!("{path}[{index}]"));
            self.policy.scale.schedule.extend(period);
        }
    }

    fn period(&mut self, node: &Node, path: &str) -> Option<Period> {
        let fields = self.fields(node, path, &["min", "days", "from", "to"], &[("min", "5")])?;
        let min = self.field(&fields, "min", members);
        let days = self.field(&fields, "days", days).unwrap_or(Days::ALL);
        let from = self.field(&fields, "from", time).unwrap_or(TimeOfDay::START);
        let to = self.field(&fields, "to", time).unwrap_or(TimeOfDay::END);
        if from == to || from == TimeOfDay::END {
            let rule = "be before 24:00, and differ from `to`".into();
            let remedy = "for whole days, leave out both times".into();
            self.push(node.at, &path_of(path, "from"), FaultKind::Conflict, from.to_string(), rule, remedy);
        }
        Some(Period { min: min?, days, from, to })
    }
}

fn days(value: &Written) -> Result<Days, Refusal> {
    let days = text(value).ok().and_then(|text| Days::parse(text));
    days.ok_or_else(|| Refusal::wrong_type("name days of the week", "write it like Mon-Fri or \"Sat,Sun\""))
}

fn time(value: &Written) -> Result<TimeOfDay, Refusal> {
    let time = text(value).ok().and_then(|text| TimeOfDay::parse(text));
    time.ok_or_else(|| Refusal::wrong_type("be a time from 00:00 to 24:00", "write it in quotes, like \"08:30\""))
}
