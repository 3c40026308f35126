//! Declared users, templates and pipelines, which one pilot applies as the superuser.

mod roles;
mod session;
mod users;

pub(crate) use session::Session;

use crate::Search;
use crate::client::Endpoint;
use bootstrap::access::schema::{DeclaredSchema, JsonKind, SchemaObject};
use driver_core::accounts::{
    AccountCall, Applied, Grant, OpenAccount, Refusal, UsersDriver, refuse_own_account, without_own_accounts,
};
use driver_core::credentials::Credentials;
use std::net::IpAddr;
use tokio::sync::{MappedMutexGuard, MutexGuard};

impl UsersDriver for Search {
    /// A database is a prefix of index names, so there is nothing to create.
    fn create_database<'a>(&'a self, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move { if roles::is_own_prefix(name) { Ok(()) } else { Err(Refusal::Name.into()) } })
    }

    fn includes(&self, outer: &str, inner: &str) -> bool {
        roles::includes(outer, inner)
    }

    fn declare(&self, schema: &DeclaredSchema) {
        self.shared().durability.declare(schema);
        if let Some(backups) = &self.backups {
            backups.declare(schema);
        }
    }

    fn apply_user<'a>(&'a self, address: IpAddr, user: &'a Credentials, grant: &'a Grant) -> AccountCall<'a> {
        Box::pin(async move {
            let own = [self.settings.credentials.as_deref(), self.settings.superuser.as_deref()];
            refuse_own_account(&user.username, &own)?;
            let mut session = self.declaring_session(address).await;
            users::apply(self.product, &mut session, &self.endpoint(address), user, grant).await
        })
    }

    fn open_accounts(&self, address: IpAddr) -> AccountCall<'_, Vec<OpenAccount>> {
        Box::pin(async move {
            if self.settings.superuser.is_none() {
                return Ok(Vec::new());
            }
            let mut session = self.declaring_session(address).await;
            let accounts = users::open_accounts(self.product, &mut session).await?;
            without_own_accounts(accounts, &[self.settings.credentials.as_deref(), self.settings.superuser.as_deref()])
        })
    }

    fn lock_user<'a>(&'a self, address: IpAddr, name: &'a str) -> AccountCall<'a> {
        Box::pin(async move {
            let mut session = self.declaring_session(address).await;
            users::lock(self.product, &mut session, name).await
        })
    }

    fn apply_object<'a>(&'a self, address: IpAddr, object: SchemaObject<'a>) -> AccountCall<'a, Applied> {
        Box::pin(async move {
            let (api, entry) = match object {
                SchemaObject::Json(JsonKind::IngestPipeline, entry) => (session::PIPELINES, entry),
                SchemaObject::Json(JsonKind::ComponentTemplate, entry) => ("_component_template", entry),
                SchemaObject::Json(JsonKind::IndexTemplate, entry) => ("_index_template", entry),
                SchemaObject::UserDatabase { .. } => return Ok(Applied::AsDeclared),
                SchemaObject::Keyspace(_) => return Err(Refusal::Unsupported.into()),
            };
            let path = session::path(api, &entry.name);
            Ok(self.declaring_session(address).await.keep(&path, &entry.body).await?)
        })
    }
}

impl Search {
    async fn declaring_session(&self, address: IpAddr) -> MappedMutexGuard<'_, Session> {
        let superuser = Endpoint { credentials: self.settings.superuser.clone(), ..self.endpoint(address) };
        MutexGuard::map(self.declared.lock().await, |session| session.get_or_insert_with(|| Session::new(superuser)))
    }
}
