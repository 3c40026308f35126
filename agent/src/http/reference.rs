//! `/schema` and `docs/reference/state.schema.json`: generated from the very types that are served.

use super::board::StateBody;
use protocol::datacenter::RingDetails;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};
use steps::pilot::state::{DecisionsDocument, StateDocument};

/// The schema of `/state`, with that of `/decisions` as `$defs/DecisionsDocument` and that of `/ring` as `$defs/RingDetails`.
pub fn schema() -> Value {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    let _: schemars::Schema = generator.subschema_for::<DecisionsDocument>();
    let _: schemars::Schema = generator.subschema_for::<RingDetails>();
    let mut schema = generator.into_root_schema_for::<StateBody<'_>>().to_value();
    if let Some(root) = schema.as_object_mut() {
        let document = schemars::schema_for!(StateDocument);
        for key in ["title", "description"] {
            root.insert(key.to_owned(), json!(document.get(key)));
        }
        root.insert("$id".to_owned(), json!("https://pilotmesh.io/schemas/v1alpha1/state.schema.json"));
    }
    super::decisions::extend_schema(&mut schema["$defs"]);
    schema
}
