# Helm values for OpenSearch in production. docs/start/production.md has the steps and the Secrets.
database: opensearch
version: "2.19.6"
pilot:
  image: registry.example/pilot:0.5.0  # CHANGE

# Each deployment scales to `members`, and fails unless the database serves within `wait`.
# Raise `wait` before you scale a cluster with much data.
members: 3
wait: 20m
# For dedicated managers or zone awareness, choose pools before you install (docs/databases/search/configure.md).

# CHANGE: see docs/databases/search/index.md#sizing.
storage: { size: 200Gi }
resources:
  requests: { cpu: 4, memory: 16Gi }
  limits: { memory: 16Gi }

# Remove this if your own `image` has the plugin, which saves its download.
plugins: [repository-s3]
# The servers write their own snapshots, with the credentials in this Secret.
keystore: [orders-s3-keystore]
backup:
  destination: s3://backups/shop  # CHANGE
  region: eu-central-1  # CHANGE
  # The pilots cannot encrypt snapshots: turn on the default encryption of the bucket.
  encryption: none

policy:
  scale:
    bounds: { min: 3, max: 9 }
    # The volumes grow up to this size, if their StorageClass allows expansion. See docs/tasks/autoscale.md.
    volumes: { max: 1Ti }  # CHANGE
  # A spare stands in for a member that is down for this long. It needs a node without a member.
  replace: { after: 10m, spares: 1 }
  backup:
    schedule: "0 2 * * *"
    verifySchedule: "30 6 * * SUN"
    drillSchedule: "30 4 * * SAT"
    timeZone: UTC
    keepFor: 14d

# With the Prometheus Operator (docs/tasks/monitor.md):
# monitoring: { podMonitor: true, alerts: true, dashboard: true, labels: { release: kube-prometheus-stack } }
