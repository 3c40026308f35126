//! Parses the libraries' sources into a [`Tree`].

#![allow(clippy::wildcard_enum_match_arm, reason = "most of syn's variants declare no path")]

use super::list::{DEFAULT, EXHAUSTIVE};
use super::macros;
use super::tree::{Id, Import, Namespace, Tree, Visibility, WORKSPACE};
use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use syn::ext::IdentExt;
use syn::{Attribute, Fields, Ident, ImplItem, Item, TraitItem, UseTree};

/// Reads the libraries with these names and root files.
pub(super) fn libraries(roots: &BTreeMap<String, PathBuf>) -> Tree {
    let mut reader = Reader { tree: Tree::new(), macros: BTreeMap::new(), calls: Vec::new(), impls: Vec::new() };
    for (name, root) in roots {
        reader.library(name, root);
    }
    for (module, block) in std::mem::take(&mut reader.impls) {
        reader.inherent_impl(module, &block);
    }
    reader.tree
}

struct Reader {
    tree: Tree,
    /// The rules of the current library's macros.
    macros: BTreeMap<String, TokenStream>,
    /// Macro calls and `impl` blocks, with their modules. They wait, because they may refer to a later file.
    calls: Vec<(Id, syn::Macro)>,
    impls: Vec<(Id, syn::ItemImpl)>,
}

impl Reader {
    fn library(&mut self, name: &str, root: &Path) {
        let directory = root.parent().expect("a directory");
        let id = self.tree.define(WORKSPACE, name.to_owned(), Namespace::Type, Visibility::Public, "mod");
        self.items(id, directory, parse(root));
        let definitions = std::mem::take(&mut self.macros);
        for (module, call) in std::mem::take(&mut self.calls) {
            let name = call.path.segments.last().expect("a name").ident.to_string();
            let rules = definitions.get(&name).cloned().unwrap_or_default();
            let outline = macros::outline(&name, rules, call.tokens);
            let file = syn::parse_file(&outline).unwrap_or_else(|error| panic!("{outline}: {error}"));
            self.items(module, directory, file.items);
        }
    }

    /// `directory` holds the files of the submodules.
    fn items(&mut self, module: Id, directory: &Path, items: Vec<Item>) {
        for item in items {
            match item {
                Item::Mod(item) if is_built(&item.attrs) => self.module(module, directory, item),
                Item::Use(item) if is_built(&item.attrs) => {
                    let prefix = if item.leading_colon.is_some() { vec!["::".to_owned()] } else { Vec::new() };
                    self.imports(module, prefix, &item.tree, visibility(&item.vis));
                }
                Item::Struct(item) if is_built(&item.attrs) => {
                    let id = self.define(module, &item.ident, Namespace::Type, &item.vis, "struct");
                    self.fields(id, &item.attrs, &item.fields, Visibility::Private);
                }
                Item::Enum(item) if is_built(&item.attrs) => self.enumeration(module, &item),
                Item::Trait(item) if is_built(&item.attrs) => self.trait_definition(module, &item),
                Item::Type(item) if is_built(&item.attrs) => {
                    self.define(module, &item.ident, Namespace::Type, &item.vis, "type");
                }
                Item::Fn(item) if is_built(&item.attrs) => {
                    self.define(module, &item.sig.ident, Namespace::Value, &item.vis, "fn");
                }
                Item::Const(item) if is_built(&item.attrs) => {
                    self.define(module, &item.ident, Namespace::Value, &item.vis, "const");
                }
                Item::Static(item) if is_built(&item.attrs) => {
                    self.define(module, &item.ident, Namespace::Value, &item.vis, "static");
                }
                Item::Impl(item) if is_built(&item.attrs) && item.trait_.is_none() => self.impls.push((module, item)),
                Item::Macro(item) if is_built(&item.attrs) => {
                    if let Some(name) = item.ident {
                        assert!(!has(&item.attrs, "macro_export"), "{name}! cannot be listed: do not export it");
                        self.macros.insert(name.to_string(), item.mac.tokens);
                    } else {
                        self.calls.push((module, item.mac));
                    }
                }
                _ => {}
            }
        }
    }

    fn define(
        &mut self,
        parent: Id,
        name: &Ident,
        namespace: Namespace,
        declared: &syn::Visibility,
        kind: &'static str,
    ) -> Id {
        self.tree.define(parent, name.to_string(), namespace, visibility(declared), kind)
    }

    fn module(&mut self, parent: Id, directory: &Path, item: syn::ItemMod) {
        let id = self.define(parent, &item.ident, Namespace::Type, &item.vis, "mod");
        let directory = directory.join(item.ident.unraw().to_string());
        let file = directory.with_extension("rs");
        let items = match item.content {
            Some((_, items)) => items,
            None if file.exists() => parse(&file),
            None => parse(&directory.join("mod.rs")),
        };
        self.items(id, &directory, items);
    }

    fn imports(&mut self, module: Id, mut path: Vec<String>, tree: &UseTree, visibility: Visibility) {
        match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                self.imports(module, path, &step.tree, visibility);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.imports(module, path.clone(), tree, visibility);
                }
            }
            UseTree::Name(leaf) => {
                let name = if leaf.ident == "self" { path.last().cloned() } else { Some(leaf.ident.to_string()) };
                path.push(leaf.ident.to_string());
                self.tree.import(module, Import { name, path, visibility });
            }
            UseTree::Rename(leaf) => {
                path.push(leaf.ident.to_string());
                self.tree.import(module, Import { name: Some(leaf.rename.to_string()), path, visibility });
            }
            UseTree::Glob(_) => self.tree.import(module, Import { name: None, path, visibility }),
        }
    }

    /// `inherited` is the visibility of a field that declares none.
    fn fields(&mut self, owner: Id, attributes: &[Attribute], fields: &Fields, inherited: Visibility) {
        let mut is_exhaustive = !has(attributes, "non_exhaustive");
        for (index, field) in fields.iter().filter(|field| is_built(&field.attrs)).enumerate() {
            let name = match &field.ident {
                Some(name) => name.to_string(),
                None => index.to_string(),
            };
            let visibility = visibility(&field.vis).max(inherited);
            is_exhaustive &= visibility == Visibility::Public;
            self.tree.define(owner, name, Namespace::Field, visibility, "field");
        }
        if is_exhaustive {
            self.tree.mark(owner, EXHAUSTIVE);
        }
    }

    fn enumeration(&mut self, module: Id, item: &syn::ItemEnum) {
        let owner = self.define(module, &item.ident, Namespace::Type, &item.vis, "enum");
        if !has(&item.attrs, "non_exhaustive") {
            self.tree.mark(owner, EXHAUSTIVE);
        }
        for variant in item.variants.iter().filter(|variant| is_built(&variant.attrs)) {
            let id = self.tree.define(owner, variant.ident.to_string(), Namespace::Type, Visibility::Public, "variant");
            self.fields(id, &variant.attrs, &variant.fields, Visibility::Public);
        }
    }

    fn trait_definition(&mut self, module: Id, definition: &syn::ItemTrait) {
        let owner = self.define(module, &definition.ident, Namespace::Type, &definition.vis, "trait");
        for item in &definition.items {
            let (name, kind, has_default) = match item {
                TraitItem::Fn(item) if is_built(&item.attrs) => (&item.sig.ident, "fn", item.default.is_some()),
                TraitItem::Const(item) if is_built(&item.attrs) => (&item.ident, "const", item.default.is_some()),
                TraitItem::Type(item) if is_built(&item.attrs) => (&item.ident, "type", item.default.is_some()),
                _ => continue,
            };
            let id = self.tree.define(owner, name.to_string(), Namespace::Associated, Visibility::Public, kind);
            if has_default {
                self.tree.mark(id, DEFAULT);
            }
        }
    }

    fn inherent_impl(&mut self, module: Id, block: &syn::ItemImpl) {
        for item in &block.items {
            let (name, declared, kind) = match item {
                ImplItem::Fn(item) if is_built(&item.attrs) => (&item.sig.ident, &item.vis, "fn"),
                ImplItem::Const(item) if is_built(&item.attrs) => (&item.ident, &item.vis, "const"),
                _ => continue,
            };
            if visibility(declared) == Visibility::Public {
                let syn::Type::Path(owner) = &*block.self_ty else { panic!("the type that has {name} has no path") };
                let path: Vec<String> = owner.path.segments.iter().map(|segment| segment.ident.to_string()).collect();
                let owner = self.tree.find(module, &path);
                self.define(owner, name, Namespace::Associated, declared, kind);
            }
        }
    }
}

fn visibility(declared: &syn::Visibility) -> Visibility {
    match declared {
        syn::Visibility::Public(_) => Visibility::Public,
        syn::Visibility::Restricted(_) => Visibility::Restricted,
        syn::Visibility::Inherited => Visibility::Private,
    }
}

fn has(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident(name))
}

/// False under `#[cfg(test)]`. Users can meet any other condition.
fn is_built(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"));
    !conditions.any(|condition| condition.parse_args::<Ident>().is_ok_and(|name| name == "test"))
}

fn parse(file: &Path) -> Vec<Item> {
    let name = file.display();
    let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{name}: {error}"));
    let tokens = text.parse::<TokenStream>().unwrap_or_else(|error| panic!("{name}: {error}"));
    syn::parse2::<syn::File>(without_bodies(tokens)).unwrap_or_else(|error| panic!("{name}: {error}")).items
}

/// Empties the bodies of functions, which are most of the source and declare no public path.
fn without_bodies(tokens: TokenStream) -> TokenStream {
    let mut tokens = tokens.into_iter().peekable();
    let mut kept = Vec::new();
    let mut in_signature = false;
    while let Some(mut token) = tokens.next() {
        match &mut token {
            // A function pointer has no name.
            TokenTree::Ident(word) if *word == "fn" => {
                in_signature |= matches!(tokens.peek(), Some(TokenTree::Ident(_)))
            }
            TokenTree::Punct(mark) if mark.as_char() == ';' => in_signature = false,
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                let content = if in_signature { TokenStream::new() } else { without_bodies(group.stream()) };
                *group = Group::new(Delimiter::Brace, content);
                in_signature = false;
            }
            _ => {}
        }
        kept.push(token);
    }
    kept.into_iter().collect()
}
