# Helm values to try PostgreSQL, such as on kind. It has no backups: docs/examples/production has the values for real data.
database: postgresql
version: "18.7"
# To scale, change this number and run the same Helm command again.
members: 3
# Lets members share a node. Without this line, each needs its own.
spread: { nodes: preferred }
# Helm returns when the database serves.
wait: 10m
pilot:
  image: registry.example/pilot:0.5.0
