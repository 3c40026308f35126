"""A new namespace for each scenario."""

import itertools
import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from support.commands import run_line

from adopt.namespace import Namespace

NUMBERS = itertools.count()


@pytest.fixture
def shop(
    request: pytest.FixtureRequest, kubernetes: None, database: str, directory: Path, cleans_up: bool
) -> Iterator[Namespace]:
    name = f"adopt-{database}-{os.getpid()}-{next(NUMBERS)}"
    (directory / name).mkdir(0o700)
    shop = Namespace(name, directory / name)
    if cleans_up:
        request.addfinalizer(shop.delete)
    yield shop
    if request.session.testsfailed:
        print(run_line(f"kubectl -n {name} get pods,pvc"))
        print(run_line(f"kubectl -n {name} logs -l app=orders --all-containers --ignore-errors --tail 15"))
