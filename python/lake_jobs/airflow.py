"""One asset of Airflow for each table and export of a job, and the operator that fills them."""

import subprocess
from collections.abc import Sequence
from typing import Any

from airflow.sdk import Asset, BaseOperator

from .job import DONE, Failed, Job


def asset(job: str, table: str) -> Asset:
    """The asset of a table, for the schedule of other DAGs: `schedule=[asset("shop", "gold.sales")]`."""
    return Asset(name=f"{job}/{table}", uri=f"lake://{job}/{table}", group="lake")


class LakeOperator(BaseOperator):  # type: ignore[misc, unused-ignore]
    """Runs a job. Its outlets are the tables that it fills, each with its figures and with what its checks have found."""

    template_fields = ("arguments",)

    def __init__(self, *, job: Job, arguments: Sequence[object] = (), **options: Any) -> None:
        tables = [asset(job.name, step.name) for step in job.steps]
        # A mapped task always has this option.
        own = [outlet for outlet in options.pop("outlets", None) or () if outlet not in tables]
        super().__init__(outlets=[*tables, *own], **options)
        self.job = job
        # Such as ("--param", "ds={{ ds }}").
        self.arguments = arguments
        self._client: subprocess.Popen[bytes] | None = None

    def execute(self, context: Any) -> None:
        try:
            recorded, failure = self.job.run(options=self.arguments, started=self._follow), None
        except Failed as failed:
            recorded, failure = failed.recorded, failed
        # A program may write more tables than its job declares.
        declared = {step.name for step in self.job.steps}
        filled = {step.name: step for step in recorded if step.outcome in DONE and step.name in declared}
        for name, step in filled.items():
            found = {**step.figures, "violations": dict(step.violations)}
            context["outlet_events"][asset(self.job.name, name)].extra = found
        if failure:
            raise failure
        # Airflow makes an event for every outlet, also for the tables that `--only` has left out.
        left_out = [asset(self.job.name, step.name) for step in self.job.steps if step.name not in filled]
        self.outlets: list[Any] = [outlet for outlet in self.outlets if outlet not in left_out]

    def on_kill(self) -> None:
        """Ends the run when the task is stopped."""
        if self._client:
            self._client.terminate()

    def _follow(self, client: "subprocess.Popen[bytes]") -> None:
        self._client = client
