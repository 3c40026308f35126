"""The everyday steps, which leave the data as it is."""

import time
from random import Random

from cluster import Cluster
from verdicts import Check, eventually, require
from world import World


def either_cluster(world: World, random: Random) -> Cluster:
    other = world.clusters.get(world.other_site.name, world.primary)
    return other if random.random() < 0.3 else world.primary


def scale(world: World, random: Random) -> None:
    """Adds a member, or removes the one that was added."""
    usual = world.settings.members
    larger = [cluster for cluster in world.clusters.values() if cluster.site.members > usual]
    cluster = larger[0] if larger else either_cluster(world, random)
    cluster.site.members = usual if larger else usual + 1
    world.note(f"scaling {cluster.name} to {cluster.site.members}")
    cluster.apply_size()
    world.under_way.set()


def upgrade(world: World, random: Random) -> None:
    """Rolls out a new image of the newest version, at the standby first."""
    image = f"build-{random.getrandbits(24):06x}/{world.settings.database}:{world.settings.versions[-1]}"
    world.other_site.image = image
    if other := world.clusters.get(world.other_site.name):
        other.apply()
        other.settle()
    world.primary.site.image = image
    with world.measuring("upgrade", world.sales):
        world.primary.apply()
        world.under_way.set()
        world.primary.settle()


def password(world: World, _random: Random) -> None:
    for application in world.residents:
        world.set_password(application.name)
    world.under_way.set()


def pause(world: World, random: Random) -> None:
    cluster = either_cluster(world, random)
    world.note(f"pausing {cluster.name}")
    try:
        cluster.pilot("pause", "--timeout=5m")
        require("Paused" in cluster.conditions(), Check.DONE, f"{cluster.name} is not paused after `pilot pause`")
        world.under_way.set()
        time.sleep(random.uniform(3, 8))
    finally:
        cluster.pilot("resume", "--timeout=5m")
    require("Paused" not in cluster.conditions(), Check.DONE, f"{cluster.name} is paused after `pilot resume`")


def kill_node(world: World, _random: Random) -> None:
    """Kills all processes of the primary site's primary."""
    kind = "failover" if world.primary.site.members > 2 else "crash"
    with world.measuring(kind, world.sales):
        kill_first_pod(world, world.primary)
        world.under_way.set()


def kill_either_node(world: World, random: Random) -> None:
    kill_first_pod(world, either_cluster(world, random))


def kill_first_pod(world: World, cluster: Cluster) -> None:
    pod = eventually(Check.ONE_SITE, f"a pod of {cluster.name}", cluster.pods)[0]["metadata"]["name"]
    world.note(f"killing the node of {pod} at {cluster.name}")
    eventually(Check.ONE_SITE, f"the processes of {pod}", lambda: cluster.kill_node(pod))
