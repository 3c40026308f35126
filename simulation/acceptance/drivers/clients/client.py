"""Usage: client.py DRIVER VARIABLE

Commits the numbers from 0 to 29, one at a time, to the database that the variable names.
"""

import asyncio
import os
import sys

NUMBERS = range(30)


def with_psycopg(url: str) -> None:
    import psycopg

    with psycopg.connect(url) as connection:
        for n in NUMBERS:
            connection.execute("INSERT INTO numbers VALUES (%s)", [n])
            connection.commit()


async def with_asyncpg(url: str) -> None:
    import asyncpg

    connection = await asyncpg.connect(url)
    for n in NUMBERS:
        async with connection.transaction():
            await connection.execute("INSERT INTO numbers VALUES ($1)", n)
    await connection.close()


def with_sqlalchemy(url: str) -> None:
    from sqlalchemy import create_engine, text

    engine = create_engine(url)
    for n in NUMBERS:
        with engine.begin() as connection:
            connection.execute(text("INSERT INTO numbers VALUES (:n)"), {"n": n})


async def with_sqlalchemy_asyncio(url: str) -> None:
    from sqlalchemy import text
    from sqlalchemy.ext.asyncio import create_async_engine

    engine = create_async_engine(url)
    for n in NUMBERS:
        async with engine.begin() as connection:
            await connection.execute(text("INSERT INTO numbers VALUES (:n)"), {"n": n})
    await engine.dispose()


def with_django(url: str) -> None:
    import dj_database_url
    from django.conf import settings
    from django.db import connection, transaction

    settings.configure(DATABASES={"default": dj_database_url.parse(url)})
    for n in NUMBERS:
        with transaction.atomic(), connection.cursor() as cursor:
            cursor.execute("INSERT INTO numbers VALUES (%s)", [n])


def with_pymongo(url: str) -> None:
    from pymongo import MongoClient

    with MongoClient(url, serverSelectionTimeoutMS=10_000) as client:
        for n in NUMBERS:
            client.get_default_database().numbers.insert_one({"n": n})


driver, variable = sys.argv[1:]
if coroutine := globals()[f"with_{driver}"](os.environ[variable]):
    asyncio.run(coroutine)
