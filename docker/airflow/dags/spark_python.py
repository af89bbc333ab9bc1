"""A PySpark program with Airflow's operator for Spark, unchanged. In cluster mode the file travels to a worker and runs there.

The task has no retries, because a program that starts again repeats its writes.
"""
import os

from airflow.providers.apache.spark.operators.spark_submit import SparkSubmitOperator
from airflow.sdk import DAG

JOBS = os.environ.get("LAKE_JOBS", "/jobs")

with DAG("spark_python", schedule=None, doc_md=__doc__):
    SparkSubmitOperator(
        task_id="visits",
        name="visits",
        application=f"{JOBS}/pyspark/visits.py",
        application_args=["s3a://lakehouse/visits"],
        deploy_mode="cluster",
    )
