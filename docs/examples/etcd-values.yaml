# Helm values for an etcd cluster with passwords, TLS and backups. It names Secrets of your own in place of generated ones.
database: etcd
members: 3
pilot:
  image: registry.example/pilot:0.5.0
storage: { size: 20Gi }
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }
authentication: { secret: orders-pilot-user, superuser: orders-admin }
tls:
  internode: { secret: orders-tls }
  client: { secret: orders-tls }
policy:
  replace: { after: 10m }
backup:
  destination: s3://backups/shop
  credentialsSecret: orders-s3
  encryptionSecret: orders-backup-keys
binding: { credentialsSecret: orders-application }
