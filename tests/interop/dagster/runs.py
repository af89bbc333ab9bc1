"""Runs of a job's assets in the instance of DAGSTER_HOME, with the job and its tables in the working directory."""
import pathlib
import subprocess
from typing import Any

import dagster
from lake_jobs import Job
from lake_jobs.dagster import assets

from waiting import expect

JOB = """
[job]
name = "daily-sales"
version = 2

[warehouse]
root = "warehouse"

[[source]]
name = "orders"
format = "csv"
path = "orders.csv"
schema = { id = "bigint", city = "string", amount = "bigint" }

[[table]]
name = "silver.orders"
from = "orders"
mode = "overwrite"
expect = [
  { name = "has_city", check = "city IS NOT NULL", action = "warn" },
  { name = "is_positive", check = "amount > 0", action = "drop" },
]

[[table]]
name = "gold.sales"
mode = "overwrite"
sql = "SELECT city, sum(amount) AS amount FROM silver.orders GROUP BY city"
expect = [{ name = "is_plausible", check = "amount < 1000", action = "fail" }]

[[export]]
name = "partner"
from = "gold.sales"
path = "partner.csv"
"""
PROGRAM_JOB = """
[job]
name = "counts"
publish = "together"

[warehouse]
root = "warehouse"

[program]
main = "counts.py"
reads = ["silver.orders"]

[[program.table]]
name = "gold.counts"
expect = [{ name = "is_large", check = "count > 1", action = "warn" }]
"""
PROGRAM = """
from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate().table("silver.orders").groupBy("city").count().write.format("delta").saveAsTable("gold.counts")
"""
ORDERS, SALES, PARTNER = "silver/orders", "gold/sales", "export/partner"


def main() -> None:
    pathlib.Path("job.toml").write_text(JOB)
    write_orders("1,Linz,5", "2,Linz,7", "3,Graz,2", "4,Graz,-1")
    made = assets(Job.read("job.toml", "--deploy-mode", "local"))
    dagster.Definitions.validate_loadable(dagster.Definitions(assets=[made]))
    reads = {key.to_user_string(): [read.to_user_string() for read in read_keys] for key, read_keys in made.asset_deps.items()}
    expect("what the assets read", reads, {ORDERS: [], SALES: [ORDERS], PARTNER: [SALES]})
    with dagster.DagsterInstance.get() as instance:
        check_whole(made, instance)
        check_unchanged(made, instance)
        check_chosen(made, instance)
        check_failure(made, instance)
        check_program(instance)


def check_whole(made: Any, instance: Any) -> None:
    ran = materialize(made, instance)
    expect("the success and the assets of a run", (ran.success, filled(ran)), (True, [ORDERS, SALES, PARTNER]))
    expect("the rows that Dagster has", [figures(instance, key)["rows"] for key in (ORDERS, SALES, PARTNER)], [3, 2, 2])
    expect("whether the export has a version", "version" in figures(instance, PARTNER), False)
    checks = {check.check_name: (check.passed, check.metadata["violations"].value) for check in ran.get_asset_check_evaluations()}
    expect("the checks", checks, {"has_city": (True, 0), "is_positive": (False, 1), "is_plausible": (True, 0)})
    expect("the sales", sales(), ["Graz,2", "Linz,12"])
    print("a run fills all assets, with their figures and checks", flush=True)


def check_unchanged(made: Any, instance: Any) -> None:
    """No row violates a check here, because a step with such rows runs each time."""
    write_orders("1,Linz,5", "2,Linz,7", "3,Graz,2")
    for outcome in ("COMMITTED", "UNCHANGED"):
        ran = materialize(made, instance)
        expect("the success and the outcome of a run", (ran.success, figures(instance, ORDERS)["outcome"]), (True, outcome))
    print("a run without new rows succeeds, and says so", flush=True)


def check_chosen(made: Any, instance: Any) -> None:
    before = figures(instance, ORDERS)["version"]
    write_orders("1,Linz,5", "5,Wien,40")
    ran = materialize(made, instance, selection=[ORDERS])
    expect("the success and the assets of a run of one", (ran.success, filled(ran)), (True, [ORDERS]))
    expect("the version of its table", figures(instance, ORDERS)["version"], before + 1)
    ran = materialize(made, instance, selection=dagster.AssetSelection.checks_for_assets(SALES))
    expect("the success of a run of checks alone", ran.success, False)
    expect("the sales, which were not chosen", sales(), ["Graz,2", "Linz,12"])
    print("only the chosen assets are filled", flush=True)


def check_failure(made: Any, instance: Any) -> None:
    write_orders("1,Linz,5000")
    ran = materialize(made, instance)
    expect("the success and the assets of a run that fails", (ran.success, filled(ran)), (False, [ORDERS]))
    [failure] = ran.get_step_failure_events()
    message = failure.step_failure_data.error.message
    expect(f"whether '{message}' has the check and the exit code", "is_plausible" in message and "exit code 8" in message, True)
    print("a run that fails says why, and has the assets that it filled before", flush=True)


def check_program(instance: Any) -> None:
    pathlib.Path("counts.toml").write_text(PROGRAM_JOB)
    pathlib.Path("counts.py").write_text(PROGRAM)
    made = assets(Job.read("counts.toml", "--deploy-mode", "local"))
    expect("what the program reads", [key.to_user_string() for keys in made.asset_deps.values() for key in keys], [ORDERS])
    ran = materialize(made, instance)
    expect("the assets and rows of a program", (filled(ran), figures(instance, "gold/counts")["rows"]), (["gold/counts"], 1))
    expect("its checks", [(check.check_name, check.passed) for check in ran.get_asset_check_evaluations()], [("is_large", False)])
    print("the tables of a PySpark program are assets, too", flush=True)


def materialize(made: Any, instance: Any, **options: Any) -> Any:
    quiet = {"loggers": {"console": {"config": {"log_level": "CRITICAL"}}}}
    ran = dagster.materialize([made], instance=instance, run_config=quiet, raise_on_error=False, **options)
    for failure in ran.get_step_failure_events():
        print(f"Dagster reports: {failure.step_failure_data.error.message.strip()}", flush=True)
    return ran


def filled(ran: Any) -> list[str]:
    return [event.asset_key.to_user_string() for event in ran.get_asset_materialization_events()]


def figures(instance: Any, key: str) -> dict[str, Any]:
    """What Dagster has stored with the last materialization of an asset."""
    event = instance.get_latest_materialization_event(dagster.AssetKey.from_user_string(key))
    return {name: figure.value for name, figure in event.asset_materialization.metadata.items()}


def write_orders(*lines: str) -> None:
    pathlib.Path("orders.csv").write_text("\n".join(["id,city,amount", *lines, ""]))


def sales() -> list[str]:
    command = ["lake", "sql", "SELECT city, amount FROM gold.sales ORDER BY city", "--warehouse", "warehouse", "--output", "csv"]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()[1:]


if __name__ == "__main__":
    main()
