"""Queries over TPC-H as a job on a cluster. DuckDB checks the tables that it writes."""
import json
import pathlib
import subprocess
import tempfile
import time
from typing import Any

import duckdb
from deltalake import DeltaTable

from processes import Cluster
from waiting import waiter

TABLES = ["lineitem", "orders", "supplier"]
TIMEOUT_SECONDS = 400
JOIN = """SELECT o_custkey, count(*) AS items, sum(l_extendedprice * (1 - l_discount)) AS net, max(l_shipmode) AS mode,
                 max(o_comment) AS remark, max(o_clerk) AS clerk, max(o_orderpriority) AS urgency
          FROM orders JOIN lineitem ON o_orderkey = l_orderkey GROUP BY o_custkey"""
SELF_JOIN = """SELECT item.l_suppkey, count(*) AS pairs, sum(prior.l_extendedprice) AS total, min(item.l_comment) AS remark
               FROM lineitem AS item JOIN lineitem AS prior
               ON prior.l_orderkey = item.l_orderkey AND prior.l_linenumber = item.l_linenumber - 1 GROUP BY item.l_suppkey"""
WINDOW = "SELECT *, rank() OVER (PARTITION BY l_partkey ORDER BY l_receiptdate) AS place FROM lineitem"

wait_for = waiter(TIMEOUT_SECONDS, 0.1)


class QueryRun:
    """Submits at once. The table is appended to, so that a second commit shows as rows too many."""

    def __init__(self, cluster: Cluster, parquet: pathlib.Path, sql: str, *options: str, deploy_mode: str = "cluster") -> None:
        self.cluster, self.parquet, self.sql = cluster, parquet, sql
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="job", suffix="0", dir=cluster.folder))
        self.table = self.folder / "gold/answer"
        sources = "".join(f'[[source]]\nname = "{name}"\nformat = "parquet"\npath = "{parquet / name}"\n' for name in TABLES if name in sql)
        job = self.folder / "job.toml"
        job.write_text(f'[job]\nname = "{self.folder.name}"\nversion = 2\nengine.cached_columns = false\n'
                       f'[warehouse]\nroot = "{self.folder}"\n{sources}'
                       f'[[table]]\nname = "gold.answer"\nmode = "append"\nsql = {json.dumps(sql)}\n')
        self.started = time.monotonic()
        with open(self.folder / "output", "w") as output:
            self.process = subprocess.Popen(cluster.command(job, "--deploy-mode", deploy_mode, *options), stdout=output, stderr=output)

    def is_running(self) -> bool:
        return self.process.poll() is None

    def output(self) -> str:
        return (self.folder / "output").read_text()

    def stages(self) -> list[dict[str, Any]]:
        """In the order in which they were planned."""
        ids = [found["id"] for found in self.cluster.listed() if found["name"] == self.folder.name]

        def answer() -> tuple[Any] | None:
            # A busy master that gives no answer in time must not look like a query without stages.
            found = ids and self.cluster.get(f"/api/v1/applications/{ids[0]}/stages?limit=1000", self.cluster.leader())
            return None if found is None else (found,)
        return sorted(wait_for("the stages", answer)[0], key=lambda stage: stage["stageId"])

    def wait_for_stage(self, index: int) -> None:
        def stages_once_begun() -> list[dict[str, Any]]:
            assert self.is_running(), f"the run ended before the fault:\n{self.output()}"
            stages = self.stages()
            return stages if stages and stages[index]["status"] != "PENDING" else []
        stages = wait_for(f"stage {index}", stages_once_begun)
        assert len(stages) > 1, f"a query without a shuffle shows nothing about the network: raise --scale\n{stages}"

    def verify(self) -> float:
        """Waits for a good end with the right table, and returns the seconds since the submission."""
        try:
            code = self.process.wait(TIMEOUT_SECONDS)
        finally:
            self.process.kill()
        seconds = time.monotonic() - self.started
        assert code == 0, self.output()
        verify_files(self.parquet, self.sql, DeltaTable(self.table).file_uris())
        return seconds


def verify_files(parquet: pathlib.Path, sql: str, files: list[str]) -> None:
    with duckdb.connect() as database:
        database.execute("SET enable_progress_bar = false")
        for name in TABLES:
            database.read_parquet(f"{parquet / name}/*.parquet").create_view(name)
        expected = database.sql(sql)
        columns = ", ".join(f"CAST({name} AS {kind})" for name, kind in zip(expected.columns, expected.types))
        checksum = f"count(*), sum(hash({columns}))"
        found, wanted = (rows.aggregate(checksum).fetchall() for rows in (database.read_parquet(files), expected))
    assert found == wanted, f"rows and checksum: expected {wanted}, found {found}"
