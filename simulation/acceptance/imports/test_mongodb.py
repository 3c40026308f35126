"""The scenarios that only MongoDB has."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from pymongo.errors import OperationFailure
from support.commands import eventually, refusal, repeating

from imports.mongodb import Mongodb
from imports.sandbox import Target
from imports.steps import check_equal, promote

pytestmark = pytest.mark.databases("mongodb")


def test_long_operations_refuse_the_promotion(source: Mongodb, target: Target) -> None:
    first = target.new_database()
    second = target.new_database()
    target.follow(after=[first])
    target.await_step("ready")
    with source.open(source.clerk, first) as shop, shop.client.start_session() as session, session.start_transaction():
        shop.orders.insert_one({"key": "slow"}, session=session)
        assert "a long transaction" in refusal(promote)
        source.write(source.clerk, first, "meanwhile")
    target.await_step("ready")

    source.command(source.admin, configureFailPoint="hangAfterInitializingIndexBuild", mode="alwaysOn")
    with ThreadPoolExecutor() as pool:
        build = pool.submit(source.alter, first)
        try:
            target.await_words("warnings", "index build")
            assert "index build" in refusal(promote).splitlines()[-1]
        finally:
            source.command(source.admin, configureFailPoint="hangAfterInitializingIndexBuild", mode="off")
        build.result()
    promote()
    check_equal(source, target, first)
    check_equal(source, target, second)


def test_late_write_of_the_same_size_is_reported(source: Mongodb, target: Target) -> None:
    database = target.new_database()
    target.follow()
    target.await_step("ready")
    promote()
    target.await_step("done")
    assert not target.status()["sourceWritten"]
    with source.open(source.admin, database) as shop:
        shop.orders.update_one({"_id": 7}, {"$inc": {"amount": 1}})
    eventually("the late write", lambda: target.status()["sourceWritten"])


def test_refused_writes_are_not_reported(source: Mongodb, target: Target) -> None:
    database = target.new_database()
    target.follow()
    target.await_step("ready")
    with source.open(source.clerk, database) as shop, ExitStack() as writers:

        def insert() -> None:
            with suppress(OperationFailure):
                shop.retried.insert_one({})

        insert()
        for _ in range(16):
            writers.enter_context(repeating(insert, 0))
        promote()
        check_equal(source, target, database)
    assert not target.status()["sourceWritten"]
