//! The reply of a command that acts, and then says what it did.

use super::{Done, Output, Reply, document};
use crate::cli::cluster::Cluster;
use serde::Serialize;
use serde_json::{Map, Value, json};

/// The fields that `-o json` prints beside the message.
#[derive(Default)]
pub(in crate::cli) struct Report(Map<String, Value>);

impl Report {
    pub(in crate::cli) fn of(cluster: &Cluster) -> Self {
        Self::default().with("namespace", &cluster.namespace).with("cluster", &cluster.name)
    }

    pub(in crate::cli) fn with(mut self, name: &str, value: impl Serialize) -> Self {
        self.0.insert(name.to_owned(), json!(value));
        self
    }

    /// In a document, the text is the field `message`. It then also ends the progress on standard error.
    pub(in crate::cli) fn reply(self, output: Output, text: &str) -> Done {
        match output {
            Output::Text | Output::Wide => Ok(Reply::text(text)),
            Output::Json | Output::Yaml => {
                output.progress(text)?;
                Ok(Reply::text(document(&self.with("message", text.trim()).0, output)?))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_appear_only_in_a_document() {
        let reply = |output| Report::default().with("confirmed", true).reply(output, "resumed\n").unwrap().out;
        assert_eq!(reply(Output::Text), "resumed\n");
        assert_eq!(reply(Output::Json), "{\n  \"confirmed\": true,\n  \"message\": \"resumed\"\n}\n");
    }
}
