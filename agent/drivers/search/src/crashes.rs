//! The usual reasons why OpenSearch or Elasticsearch exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, LOCKED, MEMORY, SETTING, VERSION};

const BOOTSTRAP_CHECK: &str = "Change on the node, or in the settings, what that check names";
const KEYSTORE: &str = "Its keystore is unusable, which does not affect its data. Delete the pod. If you mount the \
                        keystore yourself, correct that file first";

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &["ERROR", "Exception", "Error:", "Error occurred", "Unrecognized ", "Could not reserve", "is too low"],
    noise: &["INFO", "exited unexpectedly", "did not exit normally", "died while starting up"],
    privileges: &["no permissions for [", "is unauthorized for "],
    causes: &[
        Cause { signs: &["could not reserve enough space"], remedy: MEMORY },
        Cause { signs: &["is too low", "bootstrap check"], remedy: BOOTSTRAP_CHECK },
        // The keystore is a Lucene file too, so its errors look like those of damaged data.
        Cause { signs: &["opensearch.keystore", "elasticsearch.keystore"], remedy: KEYSTORE },
        // Lucene takes a file without its magic number for one in an old format.
        Cause { signs: &["needs to be between 1071082519"], remedy: DAMAGED },
        Cause {
            signs: &[
                "cannot downgrade a node",
                "cannot upgrade a node",
                "indexformattoo",
                "upgraded from incompatible",
            ],
            remedy: VERSION,
        },
        Cause {
            signs: &["was built for"],
            remedy: "A plugin is for another version of the server. Install the matching one, or remove it",
        },
        Cause {
            signs: &["but has shard data", "but has index metadata"],
            remedy: "The member has data that its roles do not allow. Put its roles back, and add a pool with the new ones",
        },
        Cause {
            signs: &[
                "corruptstateexception",
                "corruptindexexception",
                "failed to load metadata",
                "failed to find metadata",
            ],
            remedy: DAMAGED,
        },
        Cause { signs: &["failed to obtain node locks"], remedy: LOCKED },
        Cause {
            signs: &["unknown setting", "failed to parse value", "settingsexception", "unrecognized "],
            remedy: SETTING,
        },
    ],
};

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::diagnose_exit;

    #[test]
    fn servers_errors_get_their_remedies() {
        for (output, remedy) in [
            ("CorruptIndexException: codec footer mismatch (path=\"config/opensearch.keystore\")", KEYSTORE),
            ("IndexFormatTooOldException: 0 (needs to be between 1071082519 and 1071082519)", DAMAGED),
            (
                "ERROR: [1] bootstrap checks failed\n[1]: vm.max_map_count [65530] is too low, increase to at least [262144]",
                BOOTSTRAP_CHECK,
            ),
            (
                r#"{"log.level":"ERROR","message":"fatal exception","error.message":"unknown setting [a.b] please check"}"#,
                SETTING,
            ),
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, remedy, "{output}");
        }
    }

    #[test]
    fn missing_privilege_is_no_known_cause() {
        let unknown = diagnose_exit(&SIGNS, "").remedy;
        for output in [
            "OpenSearchSecurityException: no permissions for [indices:data/read/get] and User [name=outofmemoryerror]",
            "ElasticsearchSecurityException: action [a] is unauthorized for user [b] on indices [outofmemoryerror]",
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, unknown, "{output}");
        }
        let of_a_file = "java.nio.file.AccessDeniedException: /data/nodes";
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }
}
