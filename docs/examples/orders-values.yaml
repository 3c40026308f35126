# Helm values for the manual's example cluster. Apart from `database`, they are the `spec` of a CassandraCluster.
database: cassandra
members: 3
pilot: { image: registry.example/pilot:0.5.0 }
storage: { size: 100Gi, class: fast }
resources: { requests: { cpu: 2, memory: 8Gi }, limits: { memory: 8Gi } }
policy:
  scale: { bounds: { min: 3, max: 12 } }
  replace: { after: 10m }
