# Helm values for etcd in production. docs/start/production.md has the steps and the Secrets.
database: etcd
version: "3.6.18"
pilot:
  image: registry.example/pilot:0.5.0  # CHANGE

# Each deployment scales to `members`, and fails unless the database serves within `wait`.
members: 3
wait: 20m

# CHANGE: see docs/databases/etcd/index.md#sizing.
storage: { size: 20Gi }
resources:
  requests: { cpu: 1, memory: 4Gi }
  limits: { memory: 4Gi }

backup:
  destination: s3://backups/shop  # CHANGE
  region: eu-central-1  # CHANGE
  credentialsSecret: orders-s3
  encryptionSecret: orders-backup-keys

policy:
  scale:
    bounds: { min: 3, max: 5 }
    # The volumes grow up to this size, if their StorageClass allows expansion. See docs/tasks/autoscale.md.
    volumes: { max: 50Gi }  # CHANGE
  # A spare stands in for a member that is down for this long. It needs a node without a member.
  replace: { after: 10m, spares: 1 }
  backup:
    schedule: "0 * * * *"
    verifySchedule: "30 6 * * SUN"
    drillSchedule: "30 4 * * SAT"
    timeZone: UTC
    keepFor: 14d

# With the Prometheus Operator (docs/tasks/monitor.md):
# monitoring: { podMonitor: true, alerts: true, dashboard: true, labels: { release: kube-prometheus-stack } }
