"""The steps that a cluster meets only over the years: wrong clocks, new keys, damaged objects and retention."""

import re
import time
from pathlib import Path
from random import Random

import backups
from clock import Jump
from cluster import Cluster, Refused, policy_with
from verdicts import Check, Violation, eventually, require
from world import World

# In seconds: a drift that is corrected, a time zone, and a wrong date.
OFFSETS = [20, 90, 3600, 2 * 86400]
KEY_MISSING = "BackupKeyMissing"
BACKUP_NAME = re.compile(r"backup (\S+)")


def clock_ahead(world: World, random: Random) -> None:
    shift_clock(world, random.choice(OFFSETS), random)


def clock_behind(world: World, random: Random) -> None:
    shift_clock(world, -random.choice(OFFSETS), random)


def shift_clock(world: World, offset: int, random: Random) -> None:
    backups.await_archive(world)
    clock = world.primary.site.clock
    world.note(f"the clock of {world.primary.name} is wrong by {offset:+} s")
    began = time.time()
    clock.shift(offset)
    world.under_way.set()
    time.sleep(random.uniform(6, 12))
    clock.shift(0)
    world.jumps.append(Jump(began, time.time(), offset))


def rotate_key(world: World, _random: Random) -> None:
    world.keys.add()
    world.under_way.set()


def replace_key(world: World, random: Random) -> None:
    """The pilots must notice. The operator then takes one of the two ways out that the condition names."""
    cluster = world.primary
    name = cluster.backup("create")["backup"]
    old = world.keys.replace()
    replaced = time.time()
    eventually(Check.DONE, f"`{KEY_MISSING}` at {cluster.name}", lambda: backup_without_key(cluster) == name)
    await_range_after(cluster, replaced)
    backups.restore_listed(world, random, is_earliest=True)
    if random.random() < 0.5:
        world.note("the old key is found again")
        world.keys.bring_back(old)
        eventually(Check.DONE, f"backup {name} to be readable", lambda: backup_without_key(cluster) != name)
    else:
        world.note("the old key is lost")
        delete_backups_without_key(cluster)


def backup_without_key(cluster: Cluster) -> str | None:
    named = BACKUP_NAME.search(cluster.conditions().get(KEY_MISSING, ""))
    return named[1] if named else None


def delete_backups_without_key(cluster: Cluster) -> None:
    def are_gone() -> bool:
        name = backup_without_key(cluster)
        if name and any(backup["name"] == name for backup in cluster.backups()["backups"]):
            cluster.backup("delete", name, "--yes")
        return not name

    eventually(Check.ONE_SITE, f"`{KEY_MISSING}` at {cluster.name} to end", are_gone)


def await_range_after(cluster: Cluster, moment: float) -> None:
    def has_one() -> bool:
        return any(start > moment for start, _ in backups.restorable(cluster))

    eventually(Check.ONE_SITE, f"a backup that closes the gap at {cluster.name}", has_one)


def damage_backup(world: World, random: Random) -> None:
    """A new backup loses a chunk, or the oldest its list of files. The operator then does what the manual says."""
    cluster = world.primary
    name = cluster.backup("create")["backup"]
    backups.await_idle(cluster)
    is_oldest = random.random() < 0.5
    if is_oldest:
        name = next(backup["name"] for backup in cluster.backups()["backups"] if not backup.get("damaged"))
        objects = list((cluster.home() / "manifests" / name).iterdir())
    else:
        objects = chunks_added_by(cluster.home(), name)
    damage(world, random.choice(sorted(objects)), random)
    require_failed_verification(world, name)
    cluster.backup("create")
    backups.await_idle(cluster)
    backups.restore_listed(world, random, is_earliest=is_oldest)


def chunks_added_by(home: Path, name: str) -> list[Path]:
    ends = {marker.stem: marker.stat().st_mtime for marker in (home / "complete").iterdir()}
    began = max((end for end in ends.values() if end < ends[name]), default=0)
    chunks = [path for path in (home / "chunks").rglob("*") if path.is_file()]
    return [chunk for chunk in chunks if began < chunk.stat().st_mtime <= ends[name]]


def damage_log(world: World, random: Random) -> None:
    """The log after the newest backup loses a segment. A verification must make the pilots close that gap."""
    cluster = world.primary
    name = cluster.backup("create")["backup"]
    created = time.time()
    home = cluster.home()

    def later_segments() -> list[Path]:
        segments = [path for path in (home / "log/segments").glob("*/*/*") if path.name.count("-") == 7]
        recent = [path for path in segments if path.stat().st_mtime > created and "#" not in path.name]
        # The first may begin before the backup, and nothing would follow the last.
        return sorted(recent)[1:-1]

    segment = random.choice(eventually(Check.ONE_SITE, f"the log after backup {name}", later_segments))
    damage(world, segment, random)
    if segment.exists():
        require_failed_verification(world, name)
    else:
        cluster.backup("verify", name)
    await_range_after(cluster, created)


def damage(world: World, path: Path, random: Random) -> None:
    key = path.relative_to(world.primary.home())
    if random.random() < 0.5:
        world.note(f"deleting {key}")
        path.unlink()
        return
    world.note(f"flipping a bit in {key}")
    content = bytearray(path.read_bytes())
    content[random.randrange(len(content))] ^= 1
    path.write_bytes(content)


def require_failed_verification(world: World, name: str) -> None:
    try:
        world.primary.backup("verify", name)
    except Refused as refusal:
        require("[BadObject]" in str(refusal), Check.DONE, f"the verification does not name the damage: {refusal}")
    else:
        raise Violation(Check.DONE, f"the damaged backup {name} has passed its verification")


def retention(world: World, random: Random) -> None:
    """Lowers `keep`, and takes that many backups. All earlier ones must go."""
    cluster = world.primary
    keep = random.randint(1, 2)
    world.note(f"{cluster.name} keeps {keep} of {len(cluster.backups()['backups'])} backups")
    with cluster.policy(policy_with({}, backup={"keep": keep})):
        world.under_way.set()
        oldest, *_ = [cluster.backup("create")["backup"] for _ in range(keep)]

        def is_pruned() -> bool:
            state = cluster.backups()
            listed = [backup["name"] for backup in state["backups"]]
            deletions = [task for task in state["finished"] if task["work"]["action"] == "delete"]
            if deletions and deletions[-1]["error"] and listed[0] != oldest and not state["task"]:
                # Retention pauses for an hour after a failure, such as a missing key, or until a deletion succeeds.
                cluster.backup("delete", listed[0], "--yes")
            require(oldest in listed, Check.ROWS, f"retention has deleted {oldest}, and left {listed}")
            stored = [marker.stem for marker in (cluster.home() / "complete").iterdir()]
            return listed[0] == oldest and sorted(stored) == sorted(listed)

        eventually(Check.DONE, f"retention to delete the backups before {oldest}", is_pruned)
