"""Restores and reinstalls at sites between which the writes have moved."""

import json
import time
from datetime import datetime

from support.commands import eventually, refusal

from standby.pair import Pair
from standby.sites import Site
from standby.steps import quiet_moment, rfc3339


def is_restorable(site: Site, moment: float) -> bool:
    listed = json.loads(site.pilot("backup", "list", site.database, "-o", "json"))
    ranges = [
        [datetime.fromisoformat(span[end]).timestamp() for end in ("from", "to")] for span in listed["restorable"]
    ]
    return any(start <= moment <= end for start, end in ranges)


def test_time_at_the_other_site_is_refused(pair: Pair) -> None:
    home = pair.source
    at_home = quiet_moment()
    pair.move()
    elsewhere = quiet_moment()
    pair.settle()
    other = home.status()["source"]
    pair.move()

    eventually("the ranges", lambda: is_restorable(home, at_home))
    assert not is_restorable(home, elsewhere)
    assert other in refusal(home.pilot, "backup", "restore", home.database, "--replace", "--to", rfc3339(elsewhere))
    home.restore(rfc3339(at_home))
    pair.discard_after(at_home)
    pair.check_data()


def test_move_after_a_restore_fences_only_for_a_current_copy(pair: Pair) -> None:
    source = pair.source
    target = quiet_moment()
    pair.standby.gateway.serves_chunks.clear()
    source.restore(rfc3339(target))
    pair.discard_after(target)
    with pair.moving(), pair.standby.spawn_pilot(*pair.move_command()) as command:
        time.sleep(10)
        role = source.status()["role"]
        pair.standby.gateway.serves_chunks.set()
        if command.wait(600):
            # The old history was silent for so long that the move was refused.
            pair.settle()
            pair.standby.pilot(*pair.move_command())
        assert role == "primary"


def test_reinstalled_site_opens_only_with_its_own_writes(pair: Pair) -> None:
    pair.move()
    lost = pair.source
    lost.back_up()
    pair.settle()
    lost.wipe()
    lost.start()
    lost.await_problem("restoreFrom")
    lost.await_condition("StandbyBlocked")
    eventually("a copy", lambda: lost.status()["copies"])
    assert "outdated" in refusal(lost.pilot, "promote", "-y")

    lost.gateway.reaches_others = lost.gateway.reaches_own = False
    lost.kill_pilots()
    eventually("the refusal without the buckets", lambda: "outdated" in refusal(lost.pilot, "promote", "-y"))
    lost.gateway.reaches_others = lost.gateway.reaches_own = True

    # These are the values of a cluster that was migrated by a restore.
    lost.wipe()
    lost.write_variables({})
    old = {"FROM": f"{lost.database}@latest", **lost.storage(pair.standby.name, lost.source_keys)}
    with open(lost.directory / "pilot.env", "a") as variables:
        variables.writelines(f"PILOT_RESTORE_{name}={value}\n" for name, value in old.items())
    lost.start()
    lost.await_condition("RestoreFailed")
    eventually("the own backups to be named", lambda: "has its own data" in lost.pilot("status", lost.database))

    lost.wipe()
    lost.write_variables({})
    with open(lost.directory / "pilot.env", "a") as variables:
        variables.write(f"PILOT_RESTORE_FROM={lost.database}@latest\n")
    lost.gateway.serves_chunks.clear()
    lost.start()
    eventually("the fence", lambda: any(report.get("standby", {}).get("fenced") for report in lost.reports().values()))
    eventually("the download", lost.gateway.holds_chunk.is_set, 600)
    pair.check_fenced(lost)
    lost.gateway.serves_chunks.set()
    lost.await_ready()
    pair.check_data()
    lost.name_in_bucket = f"{lost.database}/{next(iter(lost.states().values()))['cluster']}"
    pair.standby.await_problem(lost.name_in_bucket)
    assert "outdated" in refusal(pair.standby.pilot, "promote", "-y")
