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
dataDir: /var/lib/cassandra
clientPort:
  name: cql
  number: 9042
peerPort:
  name: intra
  number: 7000
poolNoun: rack
poolsField: racks
poolsGuide: docs/cassandra/racks.md
isDefault: true
