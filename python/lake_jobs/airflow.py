"""One asset of Airflow for each table and export of a job, and the operator that fills them."""

from typing import Any

from airflow.sdk import Asset, BaseOperator

from .job import DONE, Failed, Job


def asset(job: str, table: str) -> Asset:
    """The asset of a table, for the schedule of other DAGs: `schedule=[asset("shop", "gold.sales")]`."""
    return Asset(name=f"{job}/{table}", uri=f"lake://{job}/{table}", group="lake")


class LakeOperator(BaseOperator):  # type: ignore[misc, unused-ignore]
    """Runs a job. Its outlets are the tables that it fills, each with its figures and with what its checks have found."""

    template_fields = ("arguments",)

    def __init__(self, *, job: Job, arguments: tuple[str, ...] = (), **options: Any) -> None:
        super().__init__(outlets=[asset(job.name, step.name) for step in job.steps], **options)
        self.job = job
        # Such as ("--param", "ds={{ ds }}").
        self.arguments = arguments

    def execute(self, context: Any) -> None:
        try:
            recorded, failure = self.job.run(options=self.arguments), None
        except Failed as failed:
            recorded, failure = failed.recorded, failed
        for step in recorded:
            if step.outcome in DONE:
                found = {**step.figures, "violations": dict(step.violations)}
                context["outlet_events"][asset(self.job.name, step.name)].extra = found
        if failure:
            raise failure
