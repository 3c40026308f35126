"""What only a cluster's nodes can do. The box provides the commands."""

import os
import shlex

import pytest
from support.commands import run


def command(variable: str) -> list[str]:
    """Skips the test unless the environment has this command."""
    if not os.environ.get(variable):
        pytest.skip(f"a scenario that acts on the nodes: needs {variable}")
    return shlex.split(os.environ[variable])


def on_node(node: str, script: str, stdin: str = "") -> str:
    return run(*command("PILOT_E2E_ON_NODE"), node, "sh", "-ec", script, stdin=stdin)
