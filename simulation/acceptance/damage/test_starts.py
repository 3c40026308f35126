"""A server that exits at every start, because of a file on its volume. The scenarios share a sandbox."""

import json
import os
import signal
import struct
import time
import uuid
import zlib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from support.commands import eventually, note, run
from support.sandbox import SoleSandbox

# For each database, files that a start reads, and a part of its error if they are garbage.
FILES = {
    "cassandra": ("system/local-*/*-Statistics.db", "CorruptSSTableException"),
    "elasticsearch": ("_state/segments_*", "Exception"),
    "etcd": ("member/snap/db", "invalid database"),
    "mongodb": ("WiredTiger.wt", "WiredTiger.wt is corrupted"),
    "mysql": ("#innodb_redo/#ib_redo*[0-9]", "redo log"),
    "opensearch": ("0/_state/segments_*", "Exception"),
    "postgresql": ("pg_logical/replorigin_checkpoint", "replication checkpoint has wrong magic"),
}

pytestmark = pytest.mark.databases(*FILES)


@pytest.fixture(scope="module")
def cluster(database: str, directory: Path, members: int) -> Iterator[SoleSandbox]:
    with closing(SoleSandbox(database, directory / "starts", members)) as cluster:
        cluster.await_start()
        # It also flushes what a new server has only in memory.
        eventually("the first backup", lambda: run("pilot", "backup", "create", database), 600)
        yield cluster


def server(cluster: SoleSandbox) -> int:
    return int(eventually("a server", lambda: cluster.pilot()["databasePid"]))


@contextmanager
def crashing(cluster: SoleSandbox) -> Iterator[Path]:
    """The body changes the volume of a frozen server, which is then killed."""
    group = server(cluster)
    os.killpg(group, signal.SIGSTOP)
    try:
        yield cluster.directory / "volumes"
    finally:
        os.killpg(group, signal.SIGKILL)
    eventually("the exit", lambda: cluster.pilot()["databasePid"] != group)


def condition(cluster: SoleSandbox) -> str:
    record = json.loads(run("kubectl", "get", "configmap", f"{cluster.name}-pilots", "-ojsonpath={.data.record}"))
    return "".join(found["message"] for found in record.get("conditions", []) if "DatabaseCrashing" in found.values())


def await_serving() -> None:
    run("pilot", "wait", "--timeout=10m")


def test_repeated_crash_gets_a_remedy_and_keeps_the_servers_error(cluster: SoleSandbox) -> None:
    pattern, error = FILES[cluster.name]
    with crashing(cluster) as volumes:
        saved = {file: file.read_bytes() for file in volumes.glob(f"*/**/{pattern}") if "snapshots" not in file.parts}
        assert saved
        for file, content in saved.items():
            file.write_bytes(b"\x55" * len(content))
    message = eventually("the condition", lambda: condition(cluster), 600)
    note(message)
    assert error not in message and "Its files are damaged" in message
    sockets = cluster.directory.glob("pods/*/shared/launcher.sock")
    assert any(error in run("pilot", "errors", f"--launcher-socket={socket}") for socket in sockets)

    for file, content in saved.items():
        file.write_bytes(content)
    eventually("the condition's end", lambda: not condition(cluster), 600)
    await_serving()


def removal_record(sstable: Path) -> str:
    """The line of a transaction log for the input of a compaction. `sstable` is the start of its files' paths."""
    files = list(sstable.parent.glob(f"{sstable.name}*"))
    newest = max(file.stat().st_mtime_ns // 10**6 for file in files if not file.name.endswith("-Statistics.db"))
    numbers = struct.pack(">III", newest & 0xFFFFFFFF, newest >> 32, len(files))
    return f"REMOVE:[{sstable},{newest},{len(files)}][{zlib.crc32(f'{sstable}REMOVE'.encode() + numbers)}]\n"


@pytest.mark.databases("cassandra")
def test_compaction_that_has_lost_a_summary_is_undone(cluster: SoleSandbox) -> None:
    with crashing(cluster) as volumes:
        summary = next(volumes.resolve().glob("*/**/system_schema/tables-*/*-Summary.db"))
        record = removal_record(summary.with_name(summary.name.removesuffix("Summary.db")))
        # Cassandra tolerates a bad last record.
        log = summary.with_name(f"nb_txn_compaction_{uuid.uuid1()}.log")
        log.write_text(f"{record}ABORT:[,0,0][{zlib.crc32(b'ABORT' + bytes(12))}]\n")
        written = summary.stat()
        summary.write_bytes(b"")
        os.utime(summary, ns=(written.st_atime_ns, written.st_mtime_ns))
        # The times are compared in whole seconds.
        time.sleep(1)
    eventually("the log's end", lambda: not log.exists(), 300)
    await_serving()
    output = (cluster.directory / "logs" / f"{cluster.name}-0-database.log").read_text()
    assert "Unexpected files detected" in output and "the time that" in output


def segment(number: int, section: bytes) -> bytes:
    """A commit log segment with one section."""
    low, high = number & 0xFFFFFFFF, number >> 32
    header = struct.pack(">IQH2sI", 7, number, 2, b"{}", zlib.crc32(struct.pack(">IIII2s", 7, low, high, 2, b"{}")))
    marker = struct.pack(">II", 28 + len(section), zlib.crc32(struct.pack(">III", low, high, 20)))
    return (header + marker + section).ljust(1 << 16, b"\0")


@pytest.mark.databases("cassandra")
def test_torn_write_before_the_last_segment_is_discarded(cluster: SoleSandbox) -> None:
    with crashing(cluster) as volumes:
        newest = max(volumes.glob("*/**/commitlog/CommitLog-7-*.log"))
        number = int(newest.stem.rsplit("-", 1)[1])
        size = struct.pack(">I", 5000)
        torn = (size + struct.pack(">I", zlib.crc32(size)) + b"\x55" * 4060).ljust(5012, b"\0")
        for later, section in enumerate([torn, b""], number + 1):
            newest.with_name(f"CommitLog-7-{later}.log").write_bytes(segment(later, section))
    eventually("the end of the replay", lambda: not newest.exists(), 300)
    await_serving()
    assert "Mutation checksum failure" in (cluster.directory / "logs" / f"{cluster.name}-0-database.log").read_text()


@pytest.mark.databases("cassandra")
def test_unfinished_sstable_without_a_transaction_log_is_removed(cluster: SoleSandbox) -> None:
    with crashing(cluster) as volumes:
        whole = next(volumes.glob("*/**/system_schema/tables-*/*-Data.db"))
        unfinished = whole.with_name("nb-9999-big-Data.db")
        unfinished.write_bytes(whole.read_bytes())
    await_serving()
    assert not unfinished.exists()
