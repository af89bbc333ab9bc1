"""The two sides that are timed. Each is a process that stays, and answers a line of JSON with another one."""
import contextlib
import json
import pathlib
import select
import subprocess
from collections.abc import Iterator
from typing import Any

import processes

# Of Lake, and of DuckDB.
CORES = 2


class Asked:
    def __init__(self, command: list[object]) -> None:
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, request: object, seconds: float | None = None) -> Any:
        """`None` when the time is over or the process has ended."""
        assert self.process.stdin and self.process.stdout
        print(json.dumps(request), file=self.process.stdin, flush=True)
        is_ready = select.select([self.process.stdout], [], [], seconds)[0]
        line = self.process.stdout.readline() if is_ready else ""
        return json.loads(line) if line else None

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


class Lake:
    """`lake-bench queries`, as the driver of a cluster of two one-core workers, or alone. All of it starts anew after a query
    without an answer, which may have taken all memory."""

    def __init__(self, programs: pathlib.Path, work: pathlib.Path, tables: pathlib.Path, switches: list[str],
                 is_local: bool) -> None:
        names = ",".join(sorted(table.name for table in tables.iterdir()))
        self.command: list[object] = [programs / "lake-bench", "queries", "--tables", tables.as_uri(), "--names", names,
                                      "--cores", CORES, *(f"--set={switch}" for switch in switches)]
        self.programs, self.work, self.is_local = programs, work, is_local
        self.cluster: processes.Cluster | None = None
        self.driver: Asked | None = None
        self.starts = 0

    def start(self) -> Asked:
        self.starts += 1
        if not self.is_local:
            self.cluster = processes.Cluster(self.work / f"cluster-{self.starts}", workers=CORES, programs=self.programs)
        self.driver = Asked([*self.command, *(["--master", self.cluster.url] if self.cluster else [])])
        # So that opening the tables counts for no query's time limit.
        if self.driver.ask({"sql": "SELECT 1"}, 120) is None:
            raise SystemExit("lake-bench did not start to answer queries")
        return self.driver

    def ask(self, sql: str, file: pathlib.Path | None, seconds: float) -> Any:
        """The answer of bench/program/src/queries.rs, or `None`."""
        answer = (self.driver or self.start()).ask({"sql": sql, "file": str(file) if file else None}, seconds)
        if answer is None:
            self.close()
        return answer

    def last_stages(self) -> Iterator[str]:
        """The operators of the last query on the cluster, as the master has recorded them. Ends the driver."""
        cluster, driver = self.cluster, self.driver
        assert cluster and driver
        driver.process.communicate()

        def record() -> Any:
            listed = cluster.get("/api/v1/records")
            found = listed and cluster.get(f"/api/v1/records/{listed['applications'][0]['app_id']}")
            return found if found and not found["is_partial"] else None
        for stage in processes.wait_for("the record of the query", record)["queries"][-1]["stages"]:
            elapsed = sum(attempt["totals"]["elapsed_ms"] for attempt in stage["attempts"])
            yield f"stage {stage['stage_id']}: {stage['tasks']} tasks, {elapsed} ms, reads stages {stage['inputs']}"
            for operator in stage["operators"]:
                metrics = operator["metrics"]
                yield (f"{metrics['output_rows']:12,} rows {metrics['compute_ns'] / 1e6:8.1f} ms  "
                       f"{'  ' * operator['depth']}{operator['detail'] or operator['name']}")

    def close(self) -> None:
        if self.driver:
            with contextlib.suppress(OSError):
                self.driver.close()
        for daemon in reversed(self.cluster.daemons if self.cluster else []):
            daemon.kill()
        self.cluster = self.driver = None
