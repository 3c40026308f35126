//! Reads `health.acceptedRisks`.

use super::Reader;
use super::name_list::NameList;
use crate::policy::accepted_risks::{MAX_NAME_BYTES, MAX_NAMES, PATH};
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};

impl Reader {
    pub(in crate::policy) fn accepted_risks(&mut self, node: &Node) {
        let list = NameList { path: PATH, max_names: MAX_NAMES, example: "[votes]", if_too_long: "remove some" };
        let items = self.name_list(node, &list);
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
