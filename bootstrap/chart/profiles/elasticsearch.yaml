# Generated from bootstrap/src/database. Regenerate: REGENERATE=1 cargo test -p bootstrap
name: elasticsearch
title: Elasticsearch
family: search
kind: ElasticsearchCluster
plural: elasticsearchclusters
image: docker.elastic.co/elasticsearch/elasticsearch
versions:
  default: "8.19.21"
user: 1000
group: 0
readOnlyRoot: false
grace: 600
dataDir: /usr/share/elasticsearch/data
tlsDir: /usr/share/elasticsearch/config/pilot-tls
clientPort:
  name: http
  number: 9200
peerPort:
  name: transport
  number: 9300
reservedSettings:
- cluster.initial_cluster_manager_nodes
- cluster.initial_master_nodes
- cluster.metadata.pilotmesh.
- cluster.name
- cluster.routing.allocation.exclude._id
- cluster.routing.allocation.include._id
- discovery.seed_hosts
- discovery.seed_providers
- discovery.type
- http.host
- http.port
- network.bind_host
- network.host
- network.publish_host
- node.attr.zone
- node.data
- node.master
- node.name
- node.roles
- path.data
- path.home
- plugins.security.allow_default_init_securityindex
- plugins.security.disabled
- plugins.security.nodes_dn
- plugins.security.ssl.
- transport.host
- transport.port
- xpack.security.autoconfiguration.enabled
- xpack.security.enabled
- xpack.security.http.ssl.
- xpack.security.transport.ssl.
poolNoun: pool
poolsField: pools
poolsGuide: docs/reference/elasticsearchcluster.md
isDefault: false
