# The balanced policy: the defaults, written out. A policy that omits a setting gets the value shown here.
#
# Measurements were taken on two busy cores. See docs/reference/policy.md for each setting's meaning, range and source.
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata:
  name: balanced
spec:
  gossip:
    # With this interval and phi 10, all of 3 to 200 pilots detect a killed one within 2.5-5.5s (measured).
    interval: 500ms
    # Ten mean intervals without a heartbeat. No false positive in 5 minutes with up to 70 % packet loss, or from stalls
    # of 2s (measured).
    phi: 10
    # Twice the interval. The failure of a pilot started 8s earlier is detected in 3.2-6.5s (measured).
    priorInterval: 1s
    # 100s of history, or 1.6 MB for a thousand peers.
    window: 200
    # Four intervals, and below 0.42 x phi x interval = 2.1s. A partitioned minority of 5 in 50 pilots stops seeing a
    # quorum after 6s (measured).
    maxInterval: 2s
    # A dead pilot process stays in every gossip digest for half of this time.
    deadGrace: 15m
  election:
    # Room for four renewals and the margin.
    lease: 10s
    # 30 requests a minute, like client-go.
    renewEvery: 2s
    # Long enough for the second candidate to learn by gossip that the first has won.
    step: 1s
    # Clocks that drift by 1 % differ by 0.1s after one Lease; the rest is for a write in flight.
    margin: 1s
  restart:
    backoff:
      # Short compared with Cassandra's 10-18s startup (measured), and long enough for its ports to be released.
      from: 1s
      # The kubelet's maximum back-off in CrashLoopBackOff.
      to: 5m
    crashLoop:
      # Back-offs of 1+2+4+8s and five starts of 10-31s (measured): reported in under three minutes.
      exits: 5
      # The kubelet resets a container's back-off after the same time.
      within: 10m
    # Twenty times the 3s that Cassandra takes to exit after SIGTERM with little data (measured).
    stopTimeout: 60s
    # Three times what draining (3-5s) and stopping (3s) take with little data (measured). At most half of the grace
    # period is reserved: with the Kubernetes default of 30s, a pod waits 15s for a decommission command. Raise
    # terminationGracePeriodSeconds so that a decommission can finish.
    timeToDrain: 30s
  scale:
    bounds:
      # Without `min`, a cluster of three or more members does not fall below three.
      # Protects against a typo or a runaway autoscaler.
      max: 50
    # Five rounds of Cassandra gossip, in addition to the 30s of ring_delay_ms within each operation.
    settle: 5s
  rollout:
    # A replication factor of three keeps its quorum with one member down.
    maxUnavailable: 1
    # Cassandra takes 18-36s to mark a killed member as down (measured), so most failed restarts show in this time.
    settle: 30s
    # One failed member is enough to show a bad pod template.
    stopAfter: 1
