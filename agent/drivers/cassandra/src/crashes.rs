//! The usual reasons why Cassandra exits at every start.

use driver_core::health::crashes::{Cause, CrashSigns, DAMAGED, MEMORY, SETTING, VERSION};

const TRANSACTION_LOG: &str = "An SSTable differs from the log of an interrupted compaction, which the next start tries to \
                               repair. If it fails too, use `pilot replace`. If you have copied SSTables into that folder, \
                               remove its `*_txn_*.log` instead, and run a repair";
const COMMIT_LOG: &str = "A commit log segment is damaged. If only its last write is incomplete, the pilot repairs it \
                          within minutes. Otherwise use `pilot replace`, or move that segment off the volume, which \
                          loses its writes, and run a repair";
const IDENTITY: &str = "The data was written with another cluster name, datacenter, rack or `num_tokens`. Put the earlier \
                        value back";

pub(crate) const SIGNS: CrashSigns = CrashSigns {
    errors: &["ERROR ", "Exception", "Error:", "Error occurred", "Unrecognized ", "Could not reserve"],
    // The image's logback reports this about files that the pod does not need.
    noise: &["DEBUG ", "INFO ", "WARN ", "ch.qos.logback", "/logs/", "/var/log/"],
    privileges: &["UnauthorizedException"],
    causes: &[
        Cause { signs: &["could not reserve enough space"], remedy: MEMORY },
        Cause {
            signs: &["unexpected files detected", "failed to read transaction log", "problem with transaction log"],
            remedy: TRANSACTION_LOG,
        },
        Cause {
            signs: &["outstanding pooled objects"],
            remedy: "A vector index admits too few writers (CASSANDRA-21644). Set `concurrent_writes` to the number of CPUs",
        },
        Cause { signs: &["commitlogreadexception", "commitlogreplayexception"], remedy: COMMIT_LOG },
        Cause { signs: &["detected unreadable sstables", "uuid sstable identifiers are disabled"], remedy: VERSION },
        Cause {
            signs: &["corruptsstableexception", "found system keyspace files", "could not read system keyspace"],
            remedy: DAMAGED,
        },
        Cause {
            signs: &["saved cluster name", "differs from previous", "cannot change the number of tokens"],
            remedy: IDENTITY,
        },
        Cause {
            signs: &["unable to gossip with any peers"],
            remedy: "It reaches no seed. Check that another member serves, and the network policy for the storage port",
        },
        Cause { signs: &["configurationexception", "invalid yaml", "unrecognized "], remedy: SETTING },
    ],
};

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::diagnose_exit;

    #[test]
    fn servers_errors_get_their_remedies() {
        for (output, remedy) in [
            (
                "ERROR [main] LogTransaction.java:559 - Unexpected disk state: failed to read transaction log [nb_txn_compaction_1.log]",
                TRANSACTION_LOG,
            ),
            (
                "org.apache.cassandra.exceptions.ConfigurationException: Saved cluster name a != configured name b",
                IDENTITY,
            ),
            (
                "WARN  [main] Permission denied: Exception\norg.apache.cassandra.io.sstable.CorruptSSTableException: Corrupted: nb-1",
                DAMAGED,
            ),
        ] {
            assert_eq!(diagnose_exit(&SIGNS, output).remedy, remedy, "{output}");
        }
    }

    #[test]
    fn missing_privilege_is_no_known_cause() {
        let unknown = diagnose_exit(&SIGNS, "").remedy;
        let refused = "UnauthorizedException: User a has no SELECT permission on <table logs.outofmemoryerror>";
        assert_eq!(diagnose_exit(&SIGNS, refused).remedy, unknown);
        let of_a_file = "java.nio.file.AccessDeniedException: /var/lib/cassandra/data";
        assert!(diagnose_exit(&SIGNS, of_a_file).remedy.contains("fsGroup"));
    }
}
