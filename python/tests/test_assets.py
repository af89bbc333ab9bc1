"""Run with `python -m unittest discover python/tests`, where Dagster or Airflow's `airflow.sdk` is installed."""

import importlib.util
import json
import os
import signal
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from unittest import mock

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE.parent))

from lake_jobs import Failed, Job  # noqa: E402 (found by the line above)

JOB = """
[[table]]
name = "silver.orders"
[[table.expect]]
name = "has id"
[[table]]
name = "gold.sales"
"""


def has(package):
    try:
        return importlib.util.find_spec(package) is not None
    except ModuleNotFoundError:
        return False


class Assets(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.asked = Path(folder.name, "asked")
        path = Path(folder.name, "job.toml")
        path.write_text(JOB)
        environment = mock.patch.dict(os.environ, {"ASKED": str(self.asked)})
        environment.start()
        self.addCleanup(environment.stop)
        self.job = Job.read(path, "--param", "ds=2026-01-31", submit=(sys.executable, str(HERE / "lake.py")))

    def commands(self):
        return [json.loads(line) for line in self.asked.read_text().splitlines()]

    def test_a_job_has_its_tables_and_their_checks_and_is_run_with_its_options(self):
        self.assertEqual([step.checks for step in self.job.steps], [("has id",), ()])
        [sales] = self.job.run(only=["gold.sales"])
        self.assertEqual((sales.figures["version"], sales.figures["seconds"]), (7, 1.5))
        command = self.commands()[-1]
        self.assertEqual(command[:4], ["--output", "json", "--param", "ds=2026-01-31"])
        self.assertEqual(command[4:], ["--only", "gold.sales", self.job.path])
        with mock.patch.dict(os.environ, {"BROKEN": "1"}), self.assertRaisesRegex(Failed, "no answer .exit code 6") as failed:
            self.job.run()
        self.assertEqual([step.name for step in failed.exception.recorded], ["silver.orders"])

    def stop_runs_with(self, stop: Callable[[], None]) -> None:
        """Calls `stop` in the handler of a signal while a job runs, as schedulers do."""
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, lambda *_: stop()))
        os.environ["STOP_WITH"] = str(int(signal.SIGUSR1))

    def test_a_timeout_ends_the_run_at_the_masters_that_have_it(self) -> None:
        self.stop_runs_with(mock.Mock(side_effect=KeyboardInterrupt))
        with self.assertRaises(KeyboardInterrupt):
            self.job.run(options=["--master", "lake://m:1", "--name", "x", "--token-file=t"])
        self.assertEqual(self.commands()[-1], ["--master", "lake://m:1", "--token-file=t", "--kill", "driver-1"])

    def test_arguments_may_be_numbers_and_are_not_one_text(self) -> None:
        self.job.run(options=["--total-executor-cores", 2])
        self.assertEqual(self.commands()[-1][4:6], ["--total-executor-cores", "2"])
        with self.assertRaisesRegex(TypeError, "expected a list"):
            self.job.run(options="--full-refresh")

    @unittest.skipUnless(has("dagster"), "Dagster is not installed")
    def test_dagster_materializes_tables_with_figures_and_checks(self):
        import dagster
        from lake_jobs.dagster import assets

        made = assets(self.job)
        sales = dagster.AssetKey(["gold", "sales"])
        shops = dagster.AssetKey(["gold", "shops"])
        self.assertIn(shops, made.asset_deps[sales])
        ran = dagster.materialize([made])
        self.assertTrue(ran.success)
        [check] = ran.get_asset_check_evaluations()
        self.assertEqual((check.check_name, check.passed), ("has_id", False))
        self.assertEqual(len(ran.get_asset_materialization_events()), 2)
        dagster.materialize([made], selection=[sales])
        self.assertIn("gold.sales", self.commands()[-1])
        asked = self.commands()
        ran = dagster.materialize([made], selection=dagster.AssetSelection.all_asset_checks(), raise_on_error=False)
        self.assertEqual((ran.success, self.commands()), (False, asked), "checks alone fill no table")
        with mock.patch.dict(os.environ, {"BROKEN": "1"}):
            ran = dagster.materialize([made], raise_on_error=False)
        self.assertFalse(ran.success)
        self.assertEqual(len(ran.get_asset_materialization_events()), 1)

    @unittest.skipUnless(has("airflow.sdk"), "Airflow is not installed")
    def test_airflow_has_an_asset_for_each_table_with_what_the_run_has_found(self):
        from lake_jobs.airflow import LakeOperator, asset

        task = LakeOperator(task_id="sales", job=self.job, arguments=("--name", "x"))
        self.assertEqual([outlet.uri for outlet in task.outlets], ["lake://daily-sales/silver.orders", "lake://daily-sales/gold.sales"])
        events = {outlet: mock.Mock() for outlet in task.outlets}
        task.execute({"outlet_events": events})
        extra = events[asset("daily-sales", "silver.orders")].extra
        self.assertEqual((extra["rows"], extra["violations"]), (3, {"has id": 2}))

    @unittest.skipUnless(has("airflow.sdk"), "Airflow is not installed")
    def test_airflow_has_events_of_the_filled_tables_and_of_further_outlets(self) -> None:
        from lake_jobs.airflow import LakeOperator, asset

        own = asset("mine", "report")
        task = LakeOperator(task_id="sales", job=self.job, arguments=("--only", "gold.sales"), outlets=[own])
        task.execute({"outlet_events": mock.MagicMock()})
        self.assertEqual(task.outlets, [asset("daily-sales", "gold.sales"), own])

    @unittest.skipUnless(has("airflow.sdk"), "Airflow is not installed")
    def test_a_task_of_airflow_that_is_stopped_ends_its_run(self) -> None:
        from lake_jobs.airflow import LakeOperator

        task = LakeOperator(task_id="sales", job=self.job)
        self.stop_runs_with(task.on_kill)
        with self.assertRaisesRegex(Failed, "was stopped .exit code 7"):
            task.execute({})
        self.assertEqual(self.commands()[-1], ["--kill", "driver-1"])


if __name__ == "__main__":
    unittest.main()
