"""`sparkContext.statusTracker()`. Each request for rows or a command is one job, without stages."""
from __future__ import annotations

import itertools
import threading
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from lake_spark.errors import Substitute

# As Spark's `spark.ui.retainedJobs`.
MAX_JOBS = 1000


class SparkJobInfo(NamedTuple):
    jobId: int
    stageIds: list[int]
    status: str


class StatusTracker(Substitute):
    _remedy = "see the application's pages at uiWebUrl"

    def __init__(self, properties: threading.local) -> None:
        self._properties, self._ids = properties, itertools.count()
        # By id, the group and the status.
        self._jobs: dict[int, tuple[str | None, str]] = {}

    def _track(self, responses: Iterable[Any]) -> Iterator[Any]:
        job, status = next(self._ids), "SUCCEEDED"
        group = vars(self._properties).get("spark.jobGroup.id")
        self._note(job, group, "RUNNING")
        try:
            yield from responses
        except Exception:
            status = "FAILED"
            raise
        finally:
            self._note(job, group, status)

    def _note(self, job: int, group: str | None, status: str) -> None:
        # Without a lock, because the collector may end a generator of `_track` at any place. Each of these steps is atomic.
        self._jobs[job] = (group, status)
        if status != "RUNNING":
            self._jobs.pop(job - MAX_JOBS, None)

    def getActiveJobsIds(self) -> list[int]:
        return sorted(job for job, (_, status) in self._jobs.copy().items() if status == "RUNNING")

    def getJobIdsForGroup(self, jobGroup: str | None = None) -> list[int]:
        return [job for job, (group, _) in self._jobs.copy().items() if group == jobGroup]

    def getJobInfo(self, jobId: int) -> SparkJobInfo | None:
        found = self._jobs.get(jobId)
        return None if found is None else SparkJobInfo(jobId, [], found[1])
