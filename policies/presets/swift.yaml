# The swift policy: for fast, reliable networks, and for tests and experiments.
#
# It waits less than the balanced policy wherever that adds little risk. Measurements were taken on two busy cores. See
# docs/reference/policy.md for each setting's meaning, range and source.
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata:
  name: swift
spec:
  gossip:
    # Five packets for every three of the balanced policy.
    interval: 300ms
    # Higher than in the balanced policy, because stalls do not shrink with the interval. Failures are detected after
    # 1.5s (3 pilots) to 2.6s (200 or more), so a stall of 1s is tolerated (calculated).
    phi: 12
    # Twice the interval, as in the balanced policy.
    priorInterval: 600ms
    # 60s of history.
    window: 200
    # Four intervals, and below 0.42 x phi x interval = 1.5s.
    maxInterval: 1200ms
    # Keeps gossip digests small when pods restart often. Still far longer than failure detection takes.
    deadGrace: 5m
  election:
    # Room for five renewals and the margin.
    lease: 6s
    # 60 requests a minute.
    renewEvery: 1s
    # Half the balanced value, and still far longer than a request to a healthy API server on the same network.
    step: 500ms
    # As in the balanced policy: a shorter Lease means less clock drift, but a write in flight takes as long.
    margin: 1s
  restart:
    backoff:
      # If a port is not released by the first attempt, the second follows soon.
      from: 500ms
      # Avoids waiting five minutes for the next attempt during an experiment.
      to: 1m
    crashLoop:
      # As in the balanced policy. The back-offs are 0.5+1+2+4s.
      exits: 5
      # As in the balanced policy. A shorter time would not cover five starts of a slow database.
      within: 10m
    # Ten times the 3s that Cassandra takes to exit after SIGTERM with little data (measured).
    stopTimeout: 30s
    # Slightly more than draining (3-5s) and stopping (3s) take with little data (measured), which leaves most of a
    # short grace period for a decommission.
    timeToDrain: 10s
  scale:
    bounds:
      # Without `min`, a cluster of three or more members does not fall below three.
      # Protects against a typo or a runaway autoscaler.
      max: 100
    # No extra wait. All members must still see each other up before each operation.
    settle: 0s
  rollout:
    # A replication factor of three keeps its quorum with one member down.
    maxUnavailable: 1
    # Long enough to notice a database that crashes on its first request.
    settle: 5s
    # One failed member is enough to show a bad pod template.
    stopAfter: 1
