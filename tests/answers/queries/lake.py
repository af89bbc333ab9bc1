"""Lake's answer to a case, and what the masters have recorded of how it came about."""
import dataclasses
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
from typing import Any

import processes
import tables
from cases import Case

# The exit code of the class `resource`.
RESOURCE = 5


@dataclasses.dataclass
class Answer:
    files: list[pathlib.Path] = dataclasses.field(default_factory=list)
    # None after the time limit.
    exit_code: int | None = None
    message: str = ""
    # What really happened, such as "several stages".
    traits: set[str] = dataclasses.field(default_factory=set)
    plan: list[str] = dataclasses.field(default_factory=list)


class Lake:
    def __init__(self, cluster: processes.Cluster, folder: pathlib.Path, seconds: float) -> None:
        self.cluster, self.folder, self.seconds = cluster, folder, seconds
        self.work = folder / "answer"

    def ask(self, case: Case) -> Answer:
        """Its files stay until the next call."""
        shutil.rmtree(self.work, ignore_errors=True)
        (self.work / "spill").mkdir(parents=True)
        before = self.last_application()
        answer = self.run(self.command(case))
        answer.files = [*self.work.glob("rows.parquet"), *self.work.glob("table/*.parquet")]
        if case.way != "local" and (application := self.last_application()) != before and answer.exit_code is not None:
            self.look_up(application, answer)
        return answer

    def command(self, case: Case) -> list[object]:
        program, text = self.cluster.programs / "lake", case.query.text()
        if case.way == "sql":
            return [program, "sql", text, "--warehouse", self.folder / "warehouse", "--master", self.cluster.url,
                    "--cluster-above=0", "--output=parquet", "--output-file", self.work / "rows.parquet"]
        job = self.work / "job.toml"
        job.write_text(f'{tables.job_head(f"query-{time.time_ns()}", self.folder)}[[table]]\nname = "answer"\nmode = "append"\n'
                       f'path = "table"\nsql = {json.dumps(text, ensure_ascii=False)}\n')
        place = ["--deploy-mode=local"] if case.way == "local" else ["--deploy-mode=client", "--master", self.cluster.url]
        return [program, "submit", *place, "--local-dir", self.work / "spill", *case.options, job]

    def run(self, command: list[object]) -> Answer:
        answer, deadline = Answer(), time.monotonic() + self.seconds
        with (tempfile.TemporaryFile("w+") as log,
              subprocess.Popen([str(word) for word in command], stdout=log, stderr=log) as process):
            try:
                while process.poll() is None and time.monotonic() < deadline:
                    # A local run has no record, so its files are the only sign. Short-lived ones may be missed.
                    if any(files and "datafusion-" in folder for folder, _, files in os.walk(self.work / "spill")):
                        answer.traits.add("spilled in one process")
                    time.sleep(0.01)
                answer.exit_code = process.poll()
            finally:
                process.kill()
            log.seek(0)
            answer.message = log.read().strip()
        return answer

    def last_application(self) -> str:
        listed = processes.wait_for("the list of runs", lambda: self.cluster.get("/api/v1/records?limit=1"))
        return "".join(application["app_id"] for application in listed["applications"])

    def look_up(self, application: str, answer: Answer) -> None:
        record = processes.wait_for("the record of a query", lambda: self.cluster.get(f"/api/v1/records/{application}"))
        for query in record["queries"]:
            answer.traits |= {"several stages"} if len(query["stages"]) > 1 else set()
            for stage in query["stages"]:
                answer.plan.append(f"stage {stage['stage_id']}: {stage['tasks']} tasks, reads stages {stage['inputs']}")
                for operator in stage["operators"]:
                    answer.traits |= traits(operator) if len(query["stages"]) > 1 else set()
                    answer.traits |= {"spilled on workers"} if operator["metrics"]["spills"] else set()
                    answer.plan.append(f"{operator['metrics']['output_rows']:12,} rows  {'  ' * operator['depth']}"
                                       f"{operator['detail'] or operator['name']}")

    def cache_hits(self) -> float:
        return sum(worker.metric("lake_worker_column_cache_hits_total") for worker in self.cluster.workers)


def traits(operator: Any) -> set[str]:
    """Of an operator in a query with several stages."""
    modes = {"mode=Partitioned": "partitioned join", "mode=CollectLeft": "broadcast join"}
    return {trait for mode, trait in modes.items() if operator["name"] == "HashJoinExec" and mode in operator["detail"]}
