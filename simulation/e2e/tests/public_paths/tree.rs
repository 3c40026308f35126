//! The definitions and imports of all libraries, and the paths under which users reach them.

use super::list::List;
use std::collections::{BTreeMap, BTreeSet};

/// The index of a definition.
pub(super) type Id = usize;

/// The parent of the libraries' root modules.
pub(super) const WORKSPACE: Id = 0;
/// Stands for every item of a crate outside the workspace.
const EXTERNAL: Id = 1;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Namespace {
    Type,
    Value,
    Field,
    /// The items of an `impl` or a trait.
    Associated,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Visibility {
    Private,
    /// Such as `pub(crate)`.
    Restricted,
    Public,
}

pub(super) struct Import {
    /// `None` for a glob.
    pub(super) name: Option<String>,
    /// A leading `::` is a segment of its own.
    pub(super) path: Vec<String>,
    pub(super) visibility: Visibility,
}

#[derive(Clone, Copy)]
struct Binding {
    target: Id,
    visibility: Visibility,
}

impl Binding {
    fn public(target: Id) -> Self {
        Self { target, visibility: Visibility::Public }
    }

    /// An import never widens visibility: `pub use` of a function leaves a private module of the same name private.
    fn through(self, import: &Import) -> Self {
        Self { visibility: self.visibility.min(import.visibility), ..self }
    }
}

#[derive(Default)]
struct Definition {
    parent: Id,
    properties: Vec<&'static str>,
    children: BTreeMap<(String, Namespace), Binding>,
    imports: Vec<Import>,
}

/// The lookups in progress. Imports may form cycles.
type Pending = Vec<(Id, String, Namespace)>;

pub(super) struct Tree(Vec<Definition>);

impl Tree {
    pub(super) fn new() -> Self {
        let external = Definition { properties: vec!["external"], ..Definition::default() };
        Self(vec![Definition::default(), external])
    }

    pub(super) fn define(
        &mut self,
        parent: Id,
        name: String,
        namespace: Namespace,
        visibility: Visibility,
        kind: &'static str,
    ) -> Id {
        let target = self.0.len();
        self.0.push(Definition { parent, properties: vec![kind], ..Definition::default() });
        self.0[parent].children.insert((name, namespace), Binding { target, visibility });
        target
    }

    pub(super) fn mark(&mut self, id: Id, property: &'static str) {
        self.0[id].properties.push(property);
    }

    pub(super) fn import(&mut self, module: Id, import: Import) {
        self.0[module].imports.push(import);
    }

    /// The type or module of the workspace that `path` names in `module`.
    pub(super) fn find(&self, module: Id, path: &[String]) -> Id {
        match self.resolve(module, path, Namespace::Type, &mut Pending::new()).map(|binding| binding.target) {
            None | Some(EXTERNAL) => {
                panic!("{} is not in the workspace, so its items cannot be listed", path.join("::"))
            }
            Some(id) => id,
        }
    }

    fn resolve(&self, module: Id, path: &[String], namespace: Namespace, pending: &mut Pending) -> Option<Binding> {
        let Some((name, prefix)) = path.split_last() else { return Some(Binding::public(module)) };
        let scope = self.resolve(module, prefix, Namespace::Type, pending)?.target;
        if scope == EXTERNAL {
            return Some(Binding::public(EXTERNAL));
        }
        if let Some(binding) = self.lookup(scope, name, namespace, pending) {
            return Some(binding);
        }
        if namespace != Namespace::Type {
            return None;
        }
        match name.as_str() {
            "::" => Some(Binding::public(WORKSPACE)),
            "self" => Some(Binding::public(scope)),
            "super" => Some(Binding::public(self.0[scope].parent)),
            "crate" => self.ancestors(scope).pop().map(Binding::public),
            _ if prefix.is_empty() || scope == WORKSPACE => {
                let library = self.lookup(WORKSPACE, name, namespace, pending);
                Some(library.unwrap_or(Binding::public(EXTERNAL)))
            }
            _ => None,
        }
    }

    fn lookup(&self, scope: Id, name: &str, namespace: Namespace, pending: &mut Pending) -> Option<Binding> {
        if let Some(binding) = self.0[scope].children.get(&(name.to_owned(), namespace)) {
            return Some(*binding);
        }
        let is_keyword = matches!(name, "::" | "self" | "super" | "crate");
        let is_importable = matches!(namespace, Namespace::Type | Namespace::Value);
        let lookup = (scope, name.to_owned(), namespace);
        if is_keyword || !is_importable || pending.contains(&lookup) {
            return None;
        }
        pending.push(lookup);
        let named = self.named_import(scope, name, namespace, pending);
        let binding = named.or_else(|| self.glob_import(scope, name, namespace, pending));
        pending.pop();
        binding
    }

    fn named_import(&self, scope: Id, name: &str, namespace: Namespace, pending: &mut Pending) -> Option<Binding> {
        let mut candidates = Vec::new();
        for import in &self.0[scope].imports {
            if import.name.as_deref() == Some(name)
                && let Some(binding) = self.resolve(scope, &import.path, namespace, pending)
            {
                candidates.push(binding.through(import));
            }
        }
        candidates.into_iter().max_by_key(|binding| binding.visibility)
    }

    fn glob_import(&self, scope: Id, name: &str, namespace: Namespace, pending: &mut Pending) -> Option<Binding> {
        let mut candidates = Vec::new();
        for glob in self.0[scope].imports.iter().filter(|import| import.name.is_none()) {
            let Some(source) = self.resolve(scope, &glob.path, Namespace::Type, pending) else { continue };
            let Some(binding) = self.lookup(source.target, name, namespace, pending) else { continue };
            if binding.visibility != Visibility::Private || self.ancestors(scope).contains(&source.target) {
                candidates.push(binding.through(glob));
            }
        }
        candidates.into_iter().max_by_key(|binding| binding.visibility)
    }

    /// From `id` itself up to its library's root.
    fn ancestors(&self, mut id: Id) -> Vec<Id> {
        let mut ancestors = Vec::new();
        while id != WORKSPACE {
            ancestors.push(id);
            id = self.0[id].parent;
        }
        ancestors
    }

    /// The public paths of each library.
    pub(super) fn lists(&self) -> BTreeMap<String, List> {
        let mut lists = BTreeMap::new();
        for ((library, _), root) in &self.0[WORKSPACE].children {
            let mut list = List::default();
            self.collect(library, root.target, &mut Vec::new(), &mut list);
            lists.insert(library.clone(), list);
        }
        lists
    }

    /// Lists `id` as `path`, with everything public below it. `entered` holds the definitions along that path.
    fn collect(&self, path: &str, id: Id, entered: &mut Vec<Id>, list: &mut List) {
        let properties = &self.0[id].properties;
        if path.ends_with("::internal") && properties.contains(&"mod") {
            return;
        }
        for property in properties {
            list.add(path, property);
        }
        if entered.contains(&id) {
            return;
        }
        entered.push(id);
        for name in self.exported_names(id, &mut BTreeSet::new()) {
            let mut bindings: Vec<Binding> = Vec::new();
            for namespace in [Namespace::Type, Namespace::Value, Namespace::Field, Namespace::Associated] {
                bindings.extend(self.lookup(id, name, namespace, &mut Pending::new()));
            }
            let is_imported = self.0[id].imports.iter().any(|import| import.name.as_deref() == Some(name));
            assert!(!is_imported || !bindings.is_empty(), "cannot find the definition of {path}::{name}");
            for binding in bindings {
                if binding.visibility == Visibility::Public {
                    self.collect(&format!("{path}::{name}"), binding.target, entered, list);
                }
            }
        }
        entered.pop();
    }

    /// The names that may be public in `scope`. Only a lookup knows which of them are shadowed.
    fn exported_names(&self, scope: Id, visited: &mut BTreeSet<Id>) -> BTreeSet<&str> {
        let mut names = BTreeSet::new();
        if !visited.insert(scope) {
            return names;
        }
        for ((name, _), binding) in &self.0[scope].children {
            if binding.visibility == Visibility::Public {
                names.insert(name.as_str());
            }
        }
        for import in self.0[scope].imports.iter().filter(|import| import.visibility == Visibility::Public) {
            if let Some(name) = &import.name {
                names.insert(name.as_str());
            } else {
                names.extend(self.exported_names(self.find(scope, &import.path), visited));
            }
        }
        names
    }
}
