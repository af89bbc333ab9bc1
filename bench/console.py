"""The section console: time and size of each page, with 10,000 runs of 100 jobs and their 1,000 tables."""
import pathlib
import shutil
import statistics
import time
import urllib.request

import processes
from processes import Cluster, Gateway, run, wait_for

RUNS, JOBS, TABLES_OF_A_JOB = 10_000, 100, 10
REQUESTS = 20
# A gateway lists its tables again after a second, and people click less often than that.
PAUSE_S, PAUSED_REQUESTS = 1.05, 3
GATEWAY_PAGES = ["/tables", "/warehouse", "/tables/job_7.table_3", "/tables/job_7/table_3", "/search?text=table_3",
                 "/sql/catalog?dialect=postgres"]
# With those that the scripts of pages fetch.
PAGES = ["/", "/jobs", "/jobs/job_7", "/history", "/history?text=job_7", "/applications/{run}", "/applications/{run}/queries/q-1",
         "/tables", "/warehouse", "/tables/job_7.table_3", "/tables/job_7/table_3", "/lineage?text=job_7.", "/search?text=table_3",
         "/warehouse?text=amount", "/sql", "/sql/catalog?dialect=postgres", "/cluster", "/applications/{wide}",
         "/applications/{large}/queries/q-1"]


def write_tables(warehouse: pathlib.Path) -> None:
    statement = "CREATE TABLE first AS SELECT id, id % 7 AS amount, concat('note ', id) AS note FROM range(1000)"
    warehouse.mkdir()
    run([processes.BIN / "lake", "sql", "--warehouse", warehouse, statement], capture_output=True)
    for job in range(JOBS):
        for table in range(TABLES_OF_A_JOB):
            shutil.copytree(warehouse / "first", warehouse / f"job_{job}/table_{table}")
    shutil.rmtree(warehouse / "first")


def fetch(url: str) -> tuple[float, int]:
    """Milliseconds and bytes."""
    started = time.monotonic()
    with urllib.request.urlopen(url, timeout=300) as answer:
        size = len(answer.read())
    return 1000 * (time.monotonic() - started), size


def fetch_after_pause(url: str) -> float:
    time.sleep(PAUSE_S)
    return fetch(url)[0]


def console(scratch: pathlib.Path) -> dict[str, object]:
    history, warehouse = scratch / "history", scratch / "warehouse"
    write_tables(warehouse)
    # It writes two large ones besides.
    large, wide = run([processes.BIN / "lake-bench", "records", "--folder", history, "--applications", RUNS - 2,
                       "--warehouse", warehouse.as_uri()], capture_output=True).stdout.split()
    figures: dict[str, object] = {}
    with (Gateway(scratch / "gateway", warehouse) as gateway,
          Cluster(scratch / "cluster", workers=0,
                  master_options=["--history-dir", history, "--gateway", f"http://{gateway.ports['http']}"]) as cluster):
        def is_read() -> bool:
            with urllib.request.urlopen(f"http://{cluster.http}/api/v1/applications?limit=1", timeout=60) as answer:
                return int(answer.headers["x-total-count"]) == RUNS
        wait_for("the runs in the history", is_read, 300)
        for page in PAGES:
            url = f"http://{cluster.http}" + page.format(run=wide.rpartition("-")[0] + "-9007", wide=wide, large=large)
            first_ms, size = fetch(url)
            figures |= {f"{page} first_ms": first_ms, f"{page} ms": statistics.median(fetch(url)[0] for _ in range(REQUESTS)),
                        f"{page} kb": size / 1000}
            if page in GATEWAY_PAGES:
                figures[f"{page} paused_ms"] = statistics.median(fetch_after_pause(url) for _ in range(PAUSED_REQUESTS))
    return {"what": f"pages with {RUNS:,} runs and {JOBS * TABLES_OF_A_JOB:,} tables: the first request, medians of {REQUESTS}, "
                    f"and of {PAUSED_REQUESTS} after a pause", **figures}
