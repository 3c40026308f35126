"""The planned steps of docs/tasks/standby.md."""

import time
from random import Random

import backups
from cluster import Cluster, Refused
from verdicts import Check, Failed, eventually, require
from world import World


def standby(world: World) -> Cluster:
    """Makes the other site follow the primary site, unless it does, and waits for a copy."""
    site = world.other_site
    source = world.primary.full_name()
    # The manual asks for the ID only once several clusters have had the name.
    name = source if world.primary.site.installations > 1 else world.settings.database
    site.follow_archive = (name, world.primary.site.bucket)
    site.follow_server = None
    site.restore_from = None
    cluster = world.clusters.get(site.name) or world.install(site)
    cluster.apply()
    cluster.settle()
    if role(cluster) != "standby":
        world.note(f"{cluster.name} starts to follow {world.primary.name}")
        cluster.pilot("follow", "start", "--yes")
        require_role(cluster, "standby")

    def has_copy() -> bool:
        status = cluster.following()
        if status["source"] != source or not status["copies"] or status["problem"] or status["sourceSilent"]:
            raise Failed(str(status))
        return True

    eventually(Check.ONE_SITE, f"a copy of {world.primary.name} at {cluster.name}", has_copy)
    return cluster


def role(cluster: Cluster) -> str:
    return str(eventually(Check.ONE_SITE, f"the role of {cluster.name}", cluster.following).get("role"))


def require_role(cluster: Cluster, wanted: str) -> None:
    found = role(cluster)
    require(found == wanted, Check.DONE, f"the command has succeeded, but {cluster.name} is {found}, not {wanted}")


def follow(world: World, _random: Random) -> None:
    standby(world)


def promote_command(source: Cluster) -> list[str]:
    return ["promote", "--yes", "--source-kubeconfig", str(source.kubeconfig)]


def move(world: World, _random: Random) -> None:
    new = standby(world)
    world.expect_at(new)
    with world.measuring("move", world.sales):
        world.under_way.set()
        complete_move(world, new)


def complete_move(world: World, new: Cluster) -> None:
    old = world.primary
    world.note(f"moving from {old.name} to {new.name}")
    try:
        new.pilot(*promote_command(old))
    except Refused as refusal:
        if not world.is_disturbed or role(new) == "standby":
            raise
        world.note(f"running the command again after: {refusal}")
        new.pilot(*promote_command(old))
    require_role(new, "primary")
    require_role(old, "demoted")
    world.serve_at(new)
    if found := world.running_import:
        # An offline import has neither a copy nor anything on its source before the cut-over.
        require(not found.is_online, Check.ONE_SITE, f"the move has left an import behind at the fenced {old.name}")
        eventually(Check.ONE_SITE, f"the import at {old.name} to end", lambda: old.pilot("follow", "cancel", "--yes"))
        found.is_running = False


def abort_move(world: World, random: Random) -> None:
    """Interrupts the command. If it is too late to call the move off, the command must complete it."""
    new = standby(world)
    command = new.spawn_pilot(*promote_command(world.primary))
    eventually(Check.ONE_SITE, "the move to begin", lambda: command.poll() is not None or role(new) != "standby")
    world.under_way.set()
    time.sleep(random.uniform(0, 3))
    command.kill()
    world.settings.log(f"`pilot promote` at {new.name} is interrupted\n{''.join(command.communicate())}")
    try:
        world.note(new.pilot(*promote_command(world.primary), "--abort").strip())
    except Refused as refusal:
        world.note(f"completing the move after: {refusal}")
        complete_move(world, new)
    else:
        require_role(new, "standby")
        world.serve_at(world.primary)


def restore_away(world: World, random: Random) -> None:
    """Restores a copy to a time between a move and the move back."""
    while not world.sales.ledger.times_away_from(world.primary.name):
        complete_move(world, standby(world))
        world.check()
    backups.restore_copy(world, random, is_away=True)
