//! Reads `health.acceptedRisks`.

use super::Reader;
use crate::policy::accepted_risks::{MAX_NAME_BYTES, MAX_NAMES, PATH};
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};

impl Reader {
    pub(in crate::policy) fn accepted_risks(&mut self, node: &Node) {
        let Written::List(items) = &node.value else {
            let remedy = "write the names in brackets, such as [votes]".into();
            return self.push(node.at, PATH, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
        };
        if items.len() > MAX_NAMES {
            let found = format!("{} names", items.len());
            let rule = format!("be at most {MAX_NAMES}");
            return self.push(node.at, PATH, FaultKind::OutOfBounds, found, rule, "remove some".into());
        }
        for (index, item) in items.iter().enumerate() {
            if let Written::Text(name) = &item.value
                && (1..=MAX_NAME_BYTES).contains(&name.len())
            {
                self.policy.accepted_risks.push(name.clone());
            } else {
                let path = format!("{PATH}[{index}]");
                let rule = "be the name of a setting".into();
                let remedy = "copy it from the condition's message".into();
                self.push(item.at, &path, FaultKind::WrongType, item.value.describe(), rule, remedy);
            }
        }
    }
}
