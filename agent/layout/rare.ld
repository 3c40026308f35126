/* Groups the rest of the code by who runs it, after `idle.ld` has taken what every idle agent runs.

   Linux maps 64 KiB of a binary around every page that is touched. With unused functions scattered between the used ones, nearly
   all of the pilot would be resident. A missing or wrong pattern only costs memory: `bench` measures it. */
SECTIONS
{
  .text.rare : {
    /* Commands for people. */
    *(.text.*agent3cli* .text.*similar* .text.*clap_complete* .text.*schemars* .text.*annotate_snippets*)
    *(.text.*bootstrap6inject* .text.*bootstrap5image* .text.*bootstrap7cluster* .text.*bootstrap8database*)
    /* Backups, schedules and rules. */
    *(.text.*object_store* .text.*quick_xml* .text.*crc_fast* .text.*chrono* .text.*walkdir*)
    *(.text.*agent*backup* .text.*driver_core*backup*)
    *(.text.*croner* .text.*jiff* .text.*_3cel*)
    /* Each pilot runs one driver, and the launcher is another process. */
    *(.text.*driver*cassandra* .text.*scylla_cql*)
    *(.text.*driver*search*)
    *(.text.*driver_etcd* .text.*database*etcd*)
    *(.text.*driver_mongodb* .text.*database*mongodb* .text.*bson*)
    *(.text.*driver_mysql* .text.*database*mysql* .text.*mysql_async* .text.*mysql_common*)
    *(.text.*postgres* .text.*_8election*)
    *(.text.*driver*model* .text.*6launch*)
    /* Only the coordinator decides. */
    *(.text.*_8policies* .text.*_9bootstrap* .text.*5pilot11coordinator*)
    /* Kubeconfig plugins, log filters and backtraces. */
    *(.text.*jsonpath_rust* .text.*4pest* .text.*regex_automata* .text.*regex_syntax* .text.*aho_corasick*)
    *(.text.*gimli* .text.*addr2line* .text.*rustc_demangle* .text.*miniz_oxide*)
    /* Debug output, serializers, and sorting of long lists: many copies, of which few ever run. */
    *(.text.*5Debug3fmt* .text.*5Error6source* .text.*5Error5cause* .text.*5Error11description*)
    *(.text.*serde_saphyr*ser*Serialize* .text.*serde_saphyr3ser*)
    *(.text.*slice4sort*quicksort* .text.*slice4sort*drift* .text.*slice4sort*pivot* .text.*slice4sort*_stable* .text.*slice4sort*merge*)
    /* Rebalancing of large maps, other compression levels and formats, and typed reading of `serde_json::Value`. */
    *(.text.*btree*BalancingContext* .text.*btree3fix* .text.*btree*5split* .text.*btree6remove*)
    *(.text.ZSTDv0* .text.HUFv0* .text.FSEv0* .text.ZSTD_*lazy* .text.ZSTD_*FindBestMatch* .text.ZSTD_*_bt* .text.ZSTD_bt* .text.ZSTD_*Dict*)
    *(.text.*serde_json5value2de*)
    *(.text.*kube_client*auth* .text.*kube_client*file_config*)
    *(.text.*clap_builder6output* .text.*futures_util*stream* .text.*3url* .text.*4idna*)
    /* YAML is read only at startup, and of its many copies only a few. */
    *(SORT_BY_NAME(.text.*serde_saphyr*))
  }
}
INSERT AFTER .text;
