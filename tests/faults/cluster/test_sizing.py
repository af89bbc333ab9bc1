"""Stages and steps get their tasks from their bytes and from the workers that are there by then."""
import os
import random
import signal
from collections.abc import Callable

import pyarrow
import pytest
from deltalake import DeltaTable, write_deltalake
from project import Project

from processes import Cluster, Point, wait_for

FILES, ROWS = 8, 160_000
# Empty strings make the estimates large and the work small.
PADDING = [f"s{number}" for number in range(14)]
WINDOW = f"""SELECT id, rank() OVER (PARTITION BY id DIV 4 ORDER BY id) AS n, concat({", ".join(PADDING)}) AS s FROM """


def write_events(project: Project) -> None:
    """Each file has enough bytes for a task."""
    noise = random.Random(1)
    for number in range(FILES):
        ids = range(number, ROWS, FILES)
        columns = {"id": ids, "noise": [noise.randbytes(60) for _ in ids]} | {name: [""] * len(ids) for name in PADDING}
        write_deltalake(project.folder / "events", pyarrow.table(columns), mode="append")


@pytest.mark.fault_points
def test_later_stages_and_steps_use_a_worker_that_has_joined(start_cluster: Callable[..., Cluster], project: Project) -> None:
    write_events(project)
    project.job(f"""
        engine.fused_stages = false
        [[source]]
        name = "events"
        format = "delta"
        path = "{project.folder}/events"
        [[table]]
        name = "a.first"
        mode = "overwrite"
        sql = "SELECT id, n, s, total FROM ({WINDOW} events) JOIN (SELECT id, sum(id) AS total FROM events GROUP BY id) USING (id)"
        [[table]]
        name = "a.second"
        mode = "overwrite"
        sql = "SELECT id FROM events WHERE id < (SELECT max(id) FROM a.first)"
        """)
    point = Point(project.folder / "points", "task-before-rows", "stop", times=2)
    cluster = start_cluster(environment=point.environment)
    driver = cluster.detached(project.folder / "job.toml")
    wait_for("a task on each worker", lambda: len(point.fired()) == 2, 120)
    assert cluster.masters[0].metric("lake_master_cores_wanted") >= 4

    cluster.cores = 4
    cluster.start_worker()
    wait_for("the third worker", lambda: len(cluster.get("/api/v1/workers") or []) == 3)
    for pid in point.fired():
        os.kill(pid, signal.SIGCONT)
    assert cluster.ended(driver)["state"] == "FINISHED"

    stages = wait_for("the stages", lambda: cluster.get(f"/api/v1/applications/{driver}/stages"))[::-1]
    tasks = [stage["numTasks"] for stage in stages]
    assert tasks[0] == 2, tasks
    assert sorted(stage["numTasks"] > 2 for stage in stages[:-1] if stage["inputBytes"]) == [False, True], tasks
    assert any(stage["numTasks"] > 2 for stage in stages if stage["shuffleReadBytes"]), tasks
    assert len(DeltaTable(project.path("a.second")).file_uris()) >= 4
    assert project.rows("a.first") == [(number, number % 4 + 1, "", number) for number in range(ROWS)]
    assert project.rows("a.second", "count(*)") == [(ROWS - 1,)]
