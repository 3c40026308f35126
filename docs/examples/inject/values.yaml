# Values for `pilot inject --values`, beside statefulset.yaml.
pilot: { image: registry.example/pilot:0.5.0 }
# Only for a new cluster. If yours runs, first see docs/tasks/inject.md#move-from-flags.
followMembers: true
policy:
  scale:
    bounds: { min: 3, max: 7 }
    target: { cpuPercent: 60 }
users: [{ name: shop, database: shop, access: owner }]
settings: { work_mem: 16MB }
# Lets members share a node, as on kind. Without this line, each needs its own.
spread: { nodes: preferred }
