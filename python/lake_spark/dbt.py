"""Runs a dbt project as a program. With the method `session` of dbt-spark, its models go through the private gateway."""
from __future__ import annotations

import importlib
import os
import sys
import tempfile
from typing import Any

from lake_spark import failure, run, settings

FAILED = ("error", "fail", "runtime error")
SESSION_PROFILE = "type: spark, method: session, and no spark.remote"


class DbtError(Exception):
    """A model or a test has failed."""


def run_project(path: str, arguments: list[str]) -> None:
    try:
        main: Any = importlib.import_module("dbt.cli.main")
    except ModuleNotFoundError:
        raise DbtError(f"{sys.executable} has no dbt: install dbt-core and dbt-spark there, or name them in program.requirements") from None
    folder = os.environ["DBT_PROJECT_DIR"] = os.path.dirname(path)
    if os.path.isfile(os.path.join(folder, "profiles.yml")):
        os.environ.setdefault("DBT_PROFILES_DIR", folder)
    with tempfile.TemporaryDirectory() as scratch:
        if os.environ.get("LAKE_DRIVER_FOLDER"):
            os.environ.setdefault("DBT_LOG_PATH", scratch)
        watch_profile()
        outcome = main.dbtRunner().invoke(arguments or ["build"])
    if outcome.exception:
        raise outcome.exception
    if not outcome.success:
        failed = [result for result in getattr(outcome.result, "results", []) if str(result.status) in FAILED]
        message = " ".join(f"{failed[0].node.name}: {failed[0].message}".split()) if failed else "dbt has failed"
        raise DbtError(message) from failure.last_transient


def watch_profile() -> None:
    """Another connection than the private gateway commits by itself, and the driver would not know of its writes."""
    factory: Any = importlib.import_module("dbt.adapters.factory").FACTORY
    register = factory.register_adapter

    def register_checked(config: Any, *arguments: Any, **options: Any) -> Any:
        credentials = config.credentials
        is_remote = "spark.remote" in getattr(credentials, "server_side_parameters", {}) or os.environ.get("SPARK_REMOTE")
        if is_remote or (credentials.type, getattr(credentials, "method", None)) != ("spark", "session"):
            if run.is_staged() or settings.BRANCH in settings.launch_settings():
                raise DbtError(f"the target {config.target_name} would write past the branch of the run: use one with {SESSION_PROFILE}")
            run.announce_write()
        return register(config, *arguments, **options)

    factory.register_adapter = register_checked
