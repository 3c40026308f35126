# Helm values for a MySQL group with an application database, TLS and backups. It names Secrets of your own in place of generated ones.
database: mysql
members: 3
pilot:
  image: registry.example/pilot:0.5.0
storage: { size: 50Gi }
resources:
  requests: { cpu: "1", memory: 4Gi }
  limits: { memory: 4Gi }
authentication: { secret: orders-pilot-user, superuser: orders-admin, application: orders-application }
tls:
  client: { secret: orders-tls }
policy:
  replace: { after: 10m }
backup:
  destination: s3://backups/shop
  credentialsSecret: orders-s3
  encryptionSecret: orders-backup-keys
binding: { credentialsSecret: orders-application }
