# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: cassandra
title: Cassandra
family: cassandra
kind: CassandraCluster
plural: cassandraclusters
image: cassandra
versions:
  default: "5.0"
user: 999
group: 999
readOnlyRoot: true
grace: 300
dataDir: /var/lib/cassandra
tlsDir: null
backsUpItself: false
clientPort:
  name: cql
  number: 9042
peerPort:
  name: intra
  number: 7000
reservedSettings:
- auto_bootstrap
- broadcast_address
- broadcast_rpc_address
- cdc_raw_directory
- cluster_name
- commitlog_directory
- data_file_directories
- endpoint_snitch
- hints_directory
- initial_token
- listen_address
- listen_interface
- local_system_data_file_directory
- native_transport_port
- rpc_address
- rpc_interface
- saved_caches_directory
- seed_provider
- start_native_transport
- storage_port
roles: []
poolNoun: rack
poolsField: racks
poolsGuide: docs/cassandra/racks.md
isDefault: true
