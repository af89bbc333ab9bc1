"""A PySpark program as a job, and a DAG that waits for its table."""
import datetime
import os

from airflow.providers.standard.operators.empty import EmptyOperator
from airflow.sdk import DAG

from lake_jobs import Job
from lake_jobs.airflow import LakeOperator, asset

job = Job.read(f"{os.environ['LAKE_PROOF_JOBS']}/program.toml")

with DAG("program"):
    LakeOperator(task_id="run", job=job, arguments=("--param", "attempt={{ ti.try_number }}"), retries=1,
                 retry_delay=datetime.timedelta(seconds=1))

with DAG("after_program", schedule=[asset("program", "silver.numbers")]):
    EmptyOperator(task_id="report")
