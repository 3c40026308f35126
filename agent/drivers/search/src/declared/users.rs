//! A declared user in the server's security index. It has a role of its own, which also marks it as declared.

use super::{Session, roles};
use crate::Product;
use crate::account::contains;
use crate::client::{ApiError, Client, Endpoint};
use driver_core::accounts::{AccountError, Grant, OpenAccount, Refusal, unknown_password};
use driver_core::credentials::Credentials;
use serde_json::{Value, json};

/// What the two security APIs call the same things.
struct Api {
    users: &'static str,
    roles: &'static str,
    /// Lists the `roles` of the caller, including mapped ones.
    caller: &'static str,
    superuser_role: &'static str,
    /// A user's field with its roles.
    roles_field: &'static str,
    /// Its other fields, which an update would otherwise reset.
    kept_fields: &'static [&'static str],
    /// The one of those that takes any data.
    data_field: &'static str,
    /// Points to the flag of a built-in user.
    reserved: &'static str,
}

const OPENSEARCH: Api = Api {
    users: "/_plugins/_security/api/internalusers",
    roles: "/_plugins/_security/api/roles",
    caller: "/_plugins/_security/authinfo",
    superuser_role: "all_access",
    roles_field: "opendistro_security_roles",
    kept_fields: &["backend_roles", "attributes", "description"],
    data_field: "attributes",
    reserved: "/reserved",
};

const ELASTICSEARCH: Api = Api {
    users: "/_security/user",
    roles: "/_security/role",
    caller: "/_security/_authenticate",
    superuser_role: "superuser",
    roles_field: "roles",
    kept_fields: &["full_name", "email", "metadata"],
    data_field: "metadata",
    reserved: "/metadata/_reserved",
};

/// The entry in a removed user's data. OpenSearch cannot disable a user, so it gets a password that is stored nowhere.
const LOCKED: &str = "pilotmesh_locked";

fn api(product: Product) -> &'static Api {
    match product {
        Product::OpenSearch => &OPENSEARCH,
        Product::Elasticsearch => &ELASTICSEARCH,
    }
}

fn role_of(user: &str) -> String {
    format!("pilotmesh-user-{user}")
}

#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error("it is disabled in the server: enable it, or remove the entry")]
    Disabled,
    #[error("the server has stored it, but refuses its login: enable password logins for the server's internal users")]
    Refused,
}

pub(super) async fn apply(
    product: Product,
    session: &mut Session,
    endpoint: &Endpoint,
    user: &Credentials,
    grant: &Grant,
) -> Result<(), AccountError> {
    let api = api(product);
    let name = &user.username;
    if !roles::is_literal(name) {
        return Err(Refusal::Name.into());
    }
    let path = format!("{}/{name}", api.users);
    let answer = session.find(&path).await?;
    let found = &answer[name];
    if found.pointer(api.reserved) == Some(&Value::Bool(true)) {
        return Err(Refusal::Name.into());
    }
    if found["enabled"] == false {
        return Err(LoginError::Disabled.into());
    }
    let role = role_of(name);
    let is_declared = contains(&found[api.roles_field], &role);
    let has_password = !found.is_null() && logs_in(api, endpoint, user).await?;
    if !found.is_null() && !is_declared && !has_password {
        return Err(Refusal::Taken.into());
    }
    session.keep(&format!("{}/{role}", api.roles), &roles::body(product, grant)).await?;
    let mut body = with_role(api, found, &role);
    let data = body.get_mut(api.data_field).and_then(Value::as_object_mut);
    let was_locked = data.and_then(|data| data.remove(LOCKED)).is_some();
    if is_declared && has_password && !was_locked {
        return Ok(());
    }
    if !has_password {
        body["password"] = json!(user.password);
    }
    session.put(&path, &body).await?;
    if logs_in(api, endpoint, user).await? { Ok(()) } else { Err(LoginError::Refused.into()) }
}

pub(super) async fn open_accounts(product: Product, session: &mut Session) -> Result<Vec<OpenAccount>, AccountError> {
    let api = api(product);
    let all = session.find(api.users).await?;
    let mut accounts = Vec::new();
    for (name, user) in all.as_object().into_iter().flatten() {
        let is_open = user["enabled"] != false && user[api.data_field][LOCKED].is_null();
        if is_open && contains(&user[api.roles_field], &role_of(name)) {
            accounts.push(OpenAccount { name: name.clone(), has_grant: true });
        }
    }
    Ok(accounts)
}

pub(super) async fn lock(product: Product, session: &mut Session, name: &str) -> Result<(), AccountError> {
    let api = api(product);
    let path = format!("{}/{name}", api.users);
    let answer = session.find(&path).await?;
    if answer[name].is_null() {
        return Ok(());
    }
    let mut body = with_role(api, &answer[name], &role_of(name));
    body[api.data_field][LOCKED] = json!("true");
    body["password"] = json!(unknown_password());
    Ok(session.put(&path, &body).await?)
}

/// A superuser is an error.
async fn logs_in(api: &Api, endpoint: &Endpoint, user: &Credentials) -> Result<bool, AccountError> {
    match Client::with_login(endpoint.clone(), user).get::<Value>(api.caller).await {
        Ok(caller) if contains(&caller["roles"], api.superuser_role) => Err(Refusal::Superuser.into()),
        Ok(_) => Ok(true),
        Err(ApiError::Denied(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The body that gives a user this role, and keeps all that an administrator has given it.
fn with_role(api: &Api, found: &Value, role: &str) -> Value {
    let mut roles = found[api.roles_field].as_array().cloned().unwrap_or_default();
    roles.retain(|other| other != role);
    roles.push(json!(role));
    let mut body = json!({ (api.roles_field): roles });
    for &field in api.kept_fields {
        if !found[field].is_null() {
            body[field] = found[field].clone();
        }
    }
    body
}
