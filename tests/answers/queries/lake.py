"""The gateways and the cluster that run the statements."""
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import subprocess

import flight_sql
import grpc
import processes
import pyarrow
import pyarrow.flight
import pyarrow.parquet
from cases import Case
from changes import TARGET
from connect import Session
from tables import STORED
from ways import LAYOUTS, Run

WORKERS = 3
# Of the gateway with little memory, for each row of the largest table.
BYTES_PER_ROW = 100
MIN_MEMORY_BYTES = 128 << 10


@dataclasses.dataclass
class Failure(Exception):
    outcome: str
    message: str


class Lake:
    def __init__(self, running: contextlib.ExitStack, folder: pathlib.Path, table_rows: int, timeout_seconds: float) -> None:
        self.folder, self.warehouse, self.timeout_seconds = folder, folder / "warehouse", timeout_seconds
        self.cluster = running.enter_context(processes.Cluster(folder / "cluster", workers=WORKERS, memory="512m"))
        options = {"1-core": ["--cores=1", "--memory=2g"], "4-cores": ["--cores=4", "--memory=2g"],
                   "workers": ["--master", self.cluster.url, "--cluster-above=0", "--memory=2g"],
                   "little-memory": ["--cores=2", "--memory=2g", f"--query-memory={max(MIN_MEMORY_BYTES, table_rows * BYTES_PER_ROW) >> 10}k"]}
        self.gateways = {way: running.enter_context(processes.Gateway(folder / way, self.warehouse, "--result-cache=0", *own))
                         for way, own in options.items()}
        self.gateways["plain"] = self.gateways["1-core"]
        self.sessions = {way: Session(gateway.ports["connect"], timeout_seconds) for way, gateway in self.gateways.items()}
        self.numbers = itertools.count()
        for table in STORED:
            self.sessions["4-cores"].command(f"CREATE TABLE {LAYOUTS[-1]}.{table.name} AS SELECT * FROM {LAYOUTS[0]}.{table.name}")
        self.sessions["4-cores"].command("CREATE TABLE padded.few (k int, s char(16)) USING delta")
        self.sessions["4-cores"].command(f"INSERT INTO padded.few SELECT k, s FROM {LAYOUTS[0]}.few")

    def ask(self, case: Case, run: Run, prefix: str = "") -> pyarrow.Table:
        """The rows of a query, or those that a statement leaves in a copy of its target."""
        sql = prefix + case.query.text().replace("data.", f"{run.layout}.")
        # Flight SQL has no settings, so the plain mode of version 1 takes a job.
        if run.way == "job" or (case.version == 1 and run.way == "plain"):
            return self.run_job(sql, run, case.version)
        if case.version == 1:
            return self.ask_by_flight(sql, run)
        session = self.sessions[run.way]
        try:
            session.configure(run.switches)
            return self.change(session, sql, self.warehouse / run.layout / case.target) if case.target else session.query(sql)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                raise Failure("unanswered", f"took more than {self.timeout_seconds:g} s") from None
            raise classify(error.details(), run) from None

    def ask_by_flight(self, sql: str, run: Run) -> pyarrow.Table:
        try:
            with pyarrow.flight.connect(f"grpc://{self.gateways[run.way].ports['flight']}") as client:
                return flight_sql.query(client, sql, pyarrow.flight.FlightCallOptions(timeout=self.timeout_seconds))
        except pyarrow.ArrowException as error:
            raise classify(str(error), run) from None

    def explain(self, case: Case, run: Run, option: str) -> pyarrow.Table:
        return self.ask(case, run, f"EXPLAIN {option} ")

    def change(self, session: Session, sql: str, original: pathlib.Path) -> pyarrow.Table:
        name = f"t{next(self.numbers)}"
        copy = shutil.copytree(original, self.warehouse / "copies" / name, copy_function=os.link)
        try:
            session.command(sql.replace(TARGET, f"copies.{name}"))
            return session.query(f"SELECT * FROM copies.{name}")
        finally:
            shutil.rmtree(copy, ignore_errors=True)

    def run_job(self, sql: str, run: Run, version: int) -> pyarrow.Table:
        job, table = self.folder / "job.toml", self.folder / "answer"
        shutil.rmtree(table, ignore_errors=True)
        job.write_text(f'[job]\nname = "query-{next(self.numbers)}"\nversion = {version}\nmax_attempts = 1\n[warehouse]\nroot = "warehouse"\n'
                       f'[[table]]\nname = "answer"\nmode = "append"\npath = "answer"\nsql = {json.dumps(sql, ensure_ascii=False)}\n')
        command = self.cluster.command(job, "--deploy-mode=client", *(f"--conf=job.engine.{name}={value}" for name, value in run.switches.items()))
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=self.timeout_seconds)
        except subprocess.TimeoutExpired as error:
            raise Failure("unanswered", str(error)) from None
        if done.returncode:
            raise classify(done.stderr, run)
        return pyarrow.concat_tables([pyarrow.parquet.ParquetFile(file).read() for file in table.glob("*.parquet")] or [pyarrow.table({})])


def classify(message: str, run: Run) -> Failure:
    if "(resource/" in message and run.way == "little-memory":
        return Failure("out of memory", message)
    return Failure("unsupported" if "sql-unsupported" in message else "failed", message[:900])
