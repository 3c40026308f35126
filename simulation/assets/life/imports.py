"""The steps of docs/tasks/import.md. Each import brings a new application, and retires the one before it."""

from random import Random

from application import Application
from cluster import Refused
from source import Source
from verdicts import Check, Failed, eventually, require
from world import Import, World


def new_import(world: World) -> Import:
    if world.imports:
        earlier = world.imports[-1]
        earlier.application.stop()
        world.applications.remove(earlier.application)
        earlier.source.retire()
    name = f"store{len(world.imports) + 1}"
    source = Source(world.settings, name)
    found = Import(source, Application(world.settings.family, name, source))
    world.imports.append(found)
    world.applications.append(found.application)
    found.application.await_write()
    world.set_password(name)
    for site in world.sites:
        site.users = [world.sales.name]
    site = world.primary.site
    site.users.append(name)
    site.secrets[source.name] = source.secret()
    # The chart takes only one kind of `follow`.
    site.follow_archive = None
    site.follow_server = {"secret": source.name, "databases": [name]}
    world.note(f"importing {name} into {world.primary.name}")
    world.primary.apply()
    world.primary.settle()
    return found


def await_ready(world: World, found: Import) -> None:
    def is_ready() -> bool:
        status = world.primary.following()
        is_current = status.get("databases") == [found.application.name]
        # A reinstalled cluster cannot tell a new import from one that was left in the values.
        if is_current and status["step"] == "cancelled" and "the earlier cluster" in str(status.get("setback")):
            world.note(f"refused: {status['setback']}")
            world.primary.pilot("follow", "retry")
        if not is_current or status["step"] != "ready":
            raise Failed(str(status))
        found.is_online = status["online"]
        return True

    eventually(Check.ONE_SITE, f"the import of {found.application.name} to be ready", is_ready)


def ready_import(world: World) -> Import:
    found = world.running_import or new_import(world)
    await_ready(world, found)
    return found


def start(world: World, _random: Random) -> None:
    """An import that runs already is cancelled and retried."""
    if found := world.running_import:
        call_off(world, found)
        world.primary.pilot("follow", "retry")
        found.is_running = True
    else:
        found = new_import(world)
    world.under_way.set()
    await_ready(world, found)


def cut_over(world: World, _random: Random) -> None:
    found = ready_import(world)
    application = found.application
    application.next_home = world.primary
    application.connect(world.primary)
    with world.measuring("cut-over", application):
        world.under_way.set()
        try:
            world.primary.pilot("promote", "--yes")
        except Refused:
            application.disconnect(world.primary)
            raise
        found.is_running = False
        application.home = world.primary
        world.await_open(application)
    world.other_site.users.append(application.name)
    if other := world.clusters.get(world.other_site.name):
        other.apply()
        application.connect(other)


def cancel(world: World, _random: Random) -> None:
    found = ready_import(world)
    world.under_way.set()
    call_off(world, found)


def call_off(world: World, found: Import) -> None:
    """Leaves `follow.server` in the values."""
    world.note(f"cancelling the import of {found.application.name}")
    world.primary.pilot("follow", "cancel", "--yes")
    found.is_running = False
    step = world.primary.following()["step"]
    require(step == "cancelled", Check.DONE, f"`pilot follow cancel` has succeeded, but the import's step is {step}")
