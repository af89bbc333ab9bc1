"""What the customers pipeline has written, read through a gateway, as from a database of PostgreSQL.

`scripts/up --with airflow --with gateway` starts both. LAKE_GATEWAY has the gateway's address and user, and PGPASSWORD
the password. The DAG has no schedule: start it after a run of one of the others.
"""
import contextlib
import datetime
import os

from airflow.providers.standard.operators.python import PythonOperator
from airflow.sdk import DAG


def report() -> dict[str, int]:
    """Customers by country, for the log and for tasks that follow."""
    # Airflow reads this file again and again, and only the task needs the driver.
    import psycopg2
    with contextlib.closing(psycopg2.connect(os.environ["LAKE_GATEWAY"])) as lake, lake.cursor() as cursor:
        cursor.execute("SELECT country, customers FROM gold.customers_by_country ORDER BY customers DESC LIMIT 5")
        return dict(cursor.fetchall())


with DAG("lake_gateway", schedule=None, start_date=datetime.datetime(2026, 9, 1), catchup=False, doc_md=__doc__):
    PythonOperator(task_id="report", python_callable=report)
