"""One asset of Dagster for each table and export of a job, with a check for each expectation."""

from collections.abc import Iterator
from typing import Any

import dagster

from .job import DONE, PROGRAM_MODE, Failed, Job, Recorded


def assets(job: Job, **options: Any) -> dagster.AssetsDefinition:
    """The assets of a job, which one run fills. Dagster may choose some of them, but not of a program. `options` are those of `multi_asset`."""
    specs = [
        dagster.AssetSpec(
            key=_key(step.name),
            deps=[_key(read) for read in step.reads],
            kinds={"lake"},
            metadata={"mode": step.mode, "columns": "\n".join(step.columns)},
        )
        for step in job.steps
    ]
    checks = [
        dagster.AssetCheckSpec(name=_word(check), asset=_key(step.name)) for step in job.steps for check in step.checks
    ]
    can_subset = all(step.mode != PROGRAM_MODE for step in job.steps)

    @dagster.multi_asset(name=_word(job.name), specs=specs, check_specs=checks, can_subset=can_subset, **options)  # type: ignore[untyped-decorator, unused-ignore]
    def run(context: dagster.AssetExecutionContext) -> Iterator[Any]:
        chosen = [step.name for step in job.steps if _key(step.name) in context.selected_asset_keys]
        # Without `--only` the run would fill all tables.
        if not chosen:
            raise dagster.Failure("checks run while their table is filled: choose its asset too", allow_retries=False)
        wanted = context.selected_asset_check_keys
        try:
            recorded, failure = job.run(only=chosen if len(chosen) < len(job.steps) else ()), None
        except Failed as failed:
            recorded, failure = failed.recorded, failed
        for step in recorded:
            if step.outcome in DONE and step.name in chosen:
                yield dagster.MaterializeResult(
                    asset_key=_key(step.name), metadata=dict(step.figures), check_results=list(_results(step, wanted))
                )
        if failure:
            raise dagster.Failure(str(failure), allow_retries=failure.exit_code in (4, 5, 6))

    return run


def _results(step: Recorded, wanted: Any) -> Iterator[dagster.AssetCheckResult]:
    for name, violations in step.violations.items():
        if dagster.AssetCheckKey(_key(step.name), _word(name)) in wanted:
            yield dagster.AssetCheckResult(
                asset_key=_key(step.name),
                check_name=_word(name),
                passed=violations == 0,
                severity=dagster.AssetCheckSeverity.WARN,
                metadata={"violations": violations},
            )


def _key(table: str) -> dagster.AssetKey:
    return dagster.AssetKey(table.split("."))


def _word(name: str) -> str:
    """Names in Dagster have letters, digits and underscores."""
    return "".join(letter if letter.isalnum() and letter.isascii() else "_" for letter in name)
