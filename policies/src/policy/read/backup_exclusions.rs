//! Reads `backup.exclude`.

use super::Reader;
use super::name_list::NameList;
use crate::policy::backup_exclusions::{MAX_NAMES, PATH, is_valid};
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};

impl Reader {
    pub(in crate::policy) fn backup_exclusions(&mut self, node: &Node) {
        let list = NameList {
            path: PATH,
            max_names: MAX_NAMES,
            example: "[cache, \"scratch*\"]",
            if_too_long: "combine some with `*`",
        };
        let items = self.name_list(node, &list);
        for (index, item) in items.iter().enumerate() {
            if let Written::Text(name) = &item.value
                && is_valid(name)
            {
                self.policy.protection.excluded.push(name.clone());
            } else {
                let path = format!("{PATH}[{index}]");
                let rule = "be a name, or the start of one followed by `*`".into();
                let remedy = "write one name in each entry, without spaces or commas".into();
                self.push(item.at, &path, FaultKind::WrongType, item.value.describe(), rule, remedy);
            }
        }
    }
}
