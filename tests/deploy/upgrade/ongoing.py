"""What the earlier release begins and today's must continue: schedules, a branch, a job that keeps running, and a stream with state."""
import collections
import itertools
import json
import os
import pathlib
import threading
from typing import Any

from processes import Cluster, run
from tables import PYTHON, expect_rows, read_rows
from waiting import expect, waiter

COUNTRIES = ["at", "de", "fr"]
FILE_PAUSE_SECONDS = 0.5

HEAD = """
[job]
name = "{name}"
version = 2
{job}

[warehouse]
root = "{folder}/warehouse"
"""
APPEND = """
[params]
n = {{ type = "int", default = 0 }}

[[table]]
name = "{name}.runs"
mode = "append"
sql = "SELECT ${{n}} AS n, current_timestamp() AS started_at"
"""
LIVE = """
[[source]]
name = "landing"
format = "json"
path = "{folder}/landing/"
incremental = true

[[table]]
name = "live.events"
from = "landing"
mode = "append"
properties = {{ "delta.enableChangeDataFeed" = true }}

[[table]]
name = "live.totals"
mode = "merge"
keys = ["country"]
refresh = "incremental"
sql = "SELECT country, count(*) AS events FROM live.events GROUP BY country"
"""
# Both operators keep state. Each file repeats an event of the first one, which only that state tells from a new event.
STREAM = """
import sys
from pyspark.sql import SparkSession

folder = sys.argv[1]
events = SparkSession.builder.getOrCreate().readStream.schema("id bigint, country string").json(f"{folder}/landing")
counts = events.dropDuplicates(["id"]).groupBy("country").count()
writer = counts.writeStream.format("delta").outputMode("complete").option("checkpointLocation", f"{folder}/checkpoint")
writer.trigger(availableNow=True).start(f"{folder}/warehouse/stream/counts").awaitTermination()
"""

wait_for = waiter(90, 0.2)


class Ongoing:
    """Use it with `with`: files arrive from its start to `finish`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.folder = cluster, cluster.folder
        self.events: list[tuple[int, str]] = []
        self.is_over = threading.Event()
        self.feeder = threading.Thread(target=self.feed)
        (self.folder / "landing").mkdir()
        (self.folder / "stream.py").write_text(STREAM)
        self.write_job("live", 'trigger = "1s"', LIVE)
        self.write_job("ticking", '[schedule]\ncron = "* * * * *"', APPEND)
        self.write_job("following", '[schedule]\nafter = ["branched"]', APPEND)
        self.write_job("branched", "", APPEND)

    def __enter__(self) -> "Ongoing":
        self.add_file(0)
        self.feeder.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.feeder.join()

    def begin(self, earlier: pathlib.Path) -> None:
        for name in ("ticking", "following"):
            self.submit(earlier, name, "--schedule")
        self.submit(earlier, "branched", "--param", "n=1")
        wait_for("the run after it", lambda: self.finished("following"))
        self.submit(earlier, "branched", "--param", "n=2", "--branch", "trial")
        self.live = self.submit(earlier, "live", "--no-wait")
        wait_for("the first round", (self.folder / "warehouse/live/totals/_delta_log/00000000000000000000.json").exists)
        self.run_stream(earlier)

    def finish(self, today: pathlib.Path) -> None:
        self.finish_branch(today)
        self.__exit__()
        self.run_stream(today)
        self.expect_counts("stream/counts", "count", set(self.events))
        self.finish_live()
        self.finish_schedules(today)

    def finish_branch(self, today: pathlib.Path) -> None:
        self.submit(today, "branched", "--param", "n=3", "--branch", "trial")
        expect_rows(self.folder / "warehouse/branched/runs", ["n"], [(1,)])
        run([today / "lake", "branch", "publish", "trial", "--warehouse", self.folder / "warehouse"], capture_output=True)
        expect_rows(self.folder / "warehouse/branched/runs", ["n"], [(1,), (2,), (3,)])

    def finish_live(self) -> None:
        def total() -> int:
            return sum(row["events"] for row in read_rows(self.folder / "warehouse/live/totals"))
        wait_for("the last file in the job that keeps running", lambda: total() >= len(self.events))
        expect("the state of that job", self.cluster.status(self.live)["state"], "RUNNING")
        expect_rows(self.folder / "warehouse/live/events", ["id", "country"], self.events)
        self.expect_counts("live/totals", "events", self.events)

    def finish_schedules(self, today: pathlib.Path) -> None:
        ticks = self.finished("ticking")
        self.submit(today, "branched", "--param", "n=4")
        wait_for("a run after another job", lambda: self.finished("following") > 1)
        wait_for("the next tick", lambda: self.finished("ticking") > ticks)
        for name in ("ticking", "following"):
            run([today / "lake-submit", "--master", self.cluster.url, "--unschedule", name], capture_output=True)
            wait_for(f"the runs of {name}", lambda name=name: set(self.states(name)) == {"FINISHED"})
            expect(f"rows of {name}, one for each run", len(read_rows(self.folder / "warehouse" / name / "runs")), self.finished(name))
        expect("runs after the two of production", self.finished("following"), 2)

    def expect_counts(self, table: str, column: str, events: list[tuple[int, str]] | set[tuple[int, str]]) -> None:
        counts = collections.Counter(country for _, country in events)
        expect_rows(self.folder / "warehouse" / table, ["country", column], list(counts.items()))

    def write_job(self, name: str, job: str, steps: str) -> None:
        (self.folder / f"{name}.toml").write_text((HEAD + steps).format(name=name, job=job, folder=self.folder))

    def submit(self, programs: pathlib.Path, name: str, *options: str) -> str:
        command = [programs / "lake-submit", "--master", self.cluster.url, *options, self.folder / f"{name}.toml"]
        return str(run(command, capture_output=True, timeout=120).stdout.strip())

    def run_stream(self, programs: pathlib.Path) -> None:
        run([programs / "lake", "submit", "--master", "local[1]", self.folder / "stream.py", self.folder], capture_output=True,
            timeout=120, cwd=self.folder, env={**os.environ, "PYSPARK_PYTHON": str(PYTHON)})

    def states(self, job: str) -> collections.Counter[Any]:
        return collections.Counter(found["state"] for found in self.cluster.listed() if found["job_name"] == job)

    def finished(self, job: str) -> int:
        return self.states(job)["FINISHED"]

    def feed(self) -> None:
        for number in itertools.count(1):
            if self.is_over.wait(FILE_PAUSE_SECONDS):
                return
            self.add_file(number)

    def add_file(self, number: int) -> None:
        events = [(key, COUNTRIES[key % len(COUNTRIES)]) for key in (0, number + 1)]
        hidden = self.folder / "landing/_next"
        hidden.write_text("".join(json.dumps({"id": key, "country": country}) + "\n" for key, country in events))
        hidden.rename(hidden.with_name(f"{number}.json"))
        self.events += events
