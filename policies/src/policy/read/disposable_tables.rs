//! Reads `rollout.disposableTables`.

use super::Reader;
use crate::policy::disposable_tables::{MAX_NAMES, PATH, is_valid};
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};

impl Reader {
    pub(in crate::policy) fn disposable_tables(&mut self, node: &Node) {
        let Written::List(items) = &node.value else {
            let remedy = "write the names in brackets, such as [shop.public.carts, \"cache.*\"]".into();
            return self.push(node.at, PATH, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
        };
        if items.len() > MAX_NAMES {
            let found = format!("{} names", items.len());
            let rule = format!("be at most {MAX_NAMES}");
            return self.push(node.at, PATH, FaultKind::OutOfBounds, found, rule, "combine some with `*`".into());
        }
        for (index, item) in items.iter().enumerate() {
            if let Written::Text(name) = &item.value
                && is_valid(name)
            {
                self.policy.disposable_tables.push(name.clone());
            } else {
                let path = format!("{PATH}[{index}]");
                let rule = "be a table's name, or the start of one followed by `*`".into();
                let remedy = "write one name in each entry".into();
                self.push(item.at, &path, FaultKind::WrongType, item.value.describe(), rule, remedy);
            }
        }
    }
}
