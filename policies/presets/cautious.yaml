# The cautious policy: for critical data, and for unreliable networks and disks.
#
# It waits longer than the balanced policy wherever that adds safety. Measurements were taken on two busy cores. See
# docs/reference/policy.md for each setting's meaning, range and source.
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata:
  name: cautious
spec:
  gossip:
    # Half the packets of the balanced policy. The gossip settings below are scaled to match.
    interval: 1s
    # Failures are detected after 5.0s (3 pilots) to 8.5s (200 or more), so stalls of 4s are tolerated (calculated).
    phi: 12
    # Twice the interval, as in the balanced policy.
    priorInterval: 2s
    # 200s of history. Memory use does not depend on the interval.
    window: 200
    # Four intervals, and below 0.42 x phi x interval = 5.0s.
    maxInterval: 4s
    # As in the balanced policy. A longer time only makes gossip digests larger.
    deadGrace: 15m
  election:
    # client-go's default. Tolerates an API server outage of 10s.
    lease: 15s
    # 20 requests a minute, and four renewals per Lease.
    renewEvery: 3s
    # Twice the balanced value, like the gossip interval.
    step: 2s
    # Clocks that drift by 10 % (a throttled or migrating VM) differ by 1.5s after one Lease.
    margin: 2s
  restart:
    backoff:
      # Gives a transient disk or kernel problem more time to pass.
      from: 5s
      # The kubelet's maximum back-off in CrashLoopBackOff.
      to: 5m
    crashLoop:
      # Back-offs of 5+10s and three starts of 10-31s (measured): reported in under two minutes.
      exits: 3
      # Also catches a database that crashes every 20 minutes.
      within: 1h
    # Allows for a full memtable on a slow disk. A database killed while flushing must replay its commit log.
    stopTimeout: 5m
    # Draining and stopping take 8s with little data (measured), and longer with more. The pods' termination grace
    # period must exceed this.
    timeToDrain: 2m
  scale:
    bounds:
      # With three members, the database and the mesh keep their quorum when one fails. With two, neither does.
      min: 3
      # Protects against a typo or a runaway autoscaler: four members in each of three racks.
      max: 12
    # The customary two minutes between Cassandra bootstraps: the 30s ring delay and several rounds of gossip.
    settle: 2m
  rollout:
    # A replication factor of three keeps its quorum with one member down.
    maxUnavailable: 1
    # Leaves time for hints to be replayed and caches to warm before the next restart.
    settle: 5m
    # One failed member is enough to show a bad pod template.
    stopAfter: 1
