"""The options, the selection of scenarios and the fixtures that all Python suites share."""

import os
import signal
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

# The helpers have assertions too.
pytest.register_assert_rewrite(
    "adopt", "damage", "drivers", "imports", "restores", "secure", "standby", "support", "switchovers", "top", "users"
)

MODES = ["deployment", "hold", "benchmark", "runbook", "autoscale", "maintenance", "resize", "production"]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--database", help="the database to test")
    parser.addoption("--word", action="append", default=[], help="run the scenarios whose names contain it")
    parser.addoption("--members", type=int, default=3, help="the size of each cluster")
    parser.addoption("--benchmark", type=int, metavar="N", help="only measure, with N megabytes (secure: N rounds)")


def pytest_configure() -> None:
    # pytest stops the fixtures' servers only after a KeyboardInterrupt.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


def applies(item: pytest.Item, database: str, mode: str | None) -> bool:
    if item.get_closest_marker("replicas") and item.config.getoption("members") == 1:
        return False
    databases = item.get_closest_marker("databases")
    if databases and database not in databases.args:
        return False
    marker = item.get_closest_marker("mode")
    return mode == (marker.args[0] if marker else None)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselects what does not apply. A skip would mean that this machine cannot run it."""
    database = config.getoption("database")
    if not database:
        raise pytest.UsageError("no database is named: give one, such as postgresql, as the first argument")
    mode = next((mode for mode in MODES if config.getoption(mode, None)), None)
    # A scenario without a marker is for all the databases of its suite.
    known = {name for item in items for marker in item.iter_markers("databases") for name in marker.args}
    if database not in known:
        message = f"this suite does not cover `{database}`: use one of {', '.join(sorted(known))}"
        pytest.exit(message, pytest.ExitCode.NO_TESTS_COLLECTED)
    selected = [item for item in items if applies(item, database, mode)]
    if words := config.getoption("word"):
        for word in words:
            if not any(word in item.name for item in selected):
                raise pytest.UsageError(f"no scenario of {database} has `{word}` in its name: see --collect-only")
        selected = [item for item in selected if any(word in item.name for word in words)]
    config.hook.pytest_deselected(items=[item for item in items if item not in selected])
    items[:] = selected


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Prints the lines that make `cargo e2e` count the suite as skipped."""
    reasons: Counter[str] = Counter()
    for report in terminalreporter.stats.get("skipped", []):
        _file, _line, reason = report.longrepr
        reasons[reason.removeprefix("Skipped: ")] += 1
    for reason, count in reasons.items():
        tests = "1 test" if count == 1 else f"{count} tests"
        terminalreporter.write_line(f"NOT SHOWN: {tests}: {reason}")


@pytest.fixture(scope="session")
def database(pytestconfig: pytest.Config) -> str:
    return str(pytestconfig.getoption("database"))


@pytest.fixture(scope="session")
def members(pytestconfig: pytest.Config) -> int:
    return int(pytestconfig.getoption("members"))


@pytest.fixture(scope="session")
def cleans_up() -> bool:
    return "PILOT_E2E_KEEP" not in os.environ


@pytest.fixture(scope="session")
def directory(cleans_up: bool) -> Iterator[Path]:
    """Unlike `tmp_path`, it is open to servers that run as another user, and short enough for their sockets."""
    with tempfile.TemporaryDirectory(delete=cleans_up) as name:
        os.chmod(name, 0o755)
        print(f"\n  starting in {name}")
        yield Path(name)


@pytest.fixture(scope="session")
def kubernetes(database: str) -> None:
    """Skips the test unless the environment names a cluster and its images."""
    for variable in ["KUBECONFIG", "PILOT_E2E_PILOT_IMAGE", f"PILOT_E2E_{database.upper()}_IMAGE"]:
        if not os.environ.get(variable):
            pytest.skip(f"{database} on a real Kubernetes: needs {variable}")
