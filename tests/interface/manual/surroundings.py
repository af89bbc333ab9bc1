"""What pages take for granted: tables, a cluster, servers."""
import json
import pathlib
import shlex
import shutil

from processes import ROOT, Daemon, Postgres
from project import PROGRAMS
from reader import Reader
from sandbox import HOME

JOB = '[job]\nname = "shop"\nversion = 2\n[warehouse]\nroot = "warehouse"\n'
SALES = """
    CREATE TABLE gold.sales AS SELECT * FROM VALUES (1L, 'AT', 120.5D, 2026), (2L, 'DE', 80.0D, 2026), (3L, 'DE', 200.0D, 2025)
    AS t(id, country, amount, year)"""
SPARK = """
    import pandas as pd
    from delta.tables import DeltaTable
    from pyspark.sql import SparkSession, functions as F
    spark = SparkSession.builder.getOrCreate()
"""


def sql(reader: Reader, statements: str, warehouse: str = "warehouse") -> str:
    """The rows of the last statement, as lines of CSV without a header."""
    if "://" not in warehouse:
        reader.sh(f"mkdir -p {warehouse}")
    printed = reader.sh(f"lake sql --warehouse {warehouse} --output csv {shlex.quote(statements)}")
    return "\n".join(printed.splitlines()[1:])


def expect_rows(reader: Reader, query: str, rows: str, warehouse: str = "warehouse") -> None:
    found = sql(reader, query, warehouse)
    assert found == rows, f"{query} gives\n{found}\nexpected\n{rows}"


def expect_at_end(reader: Reader, query: str, rows: str, warehouse: str = "warehouse") -> None:
    reader.checks.append(lambda: expect_rows(reader, query, rows, warehouse))


def run_job(reader: Reader, text: str, options: str = "") -> str:
    reader.write("job.toml", text)
    return reader.sh(f"lake submit --deploy-mode local {options} job.toml")


def json_lines(reader: Reader, name: str, *records: dict[str, object]) -> None:
    reader.write(name, "".join(f"{json.dumps(record)}\n" for record in records))


def small_job(reader: Reader, name: str = "job.toml") -> None:
    reader.write(name, JOB + '[[table]]\nname = "silver.orders"\nmode = "append"\nsql = "SELECT 1 AS order_id"\n')


def last_run(reader: Reader, table: str) -> str:
    return next(word for word in reader.sh(f"lake table history {table} --limit 1").split() if word.startswith(("app-", "local-")))


def start_master(reader: Reader, options: str = "") -> None:
    reader.sh(f"lake master --host h1 {options}")


def start_cluster(reader: Reader) -> None:
    start_master(reader)
    reader.sh("lake worker --cores 2 --memory 2g lake://h1:7077")


def start_gateway(reader: Reader, options: str = "") -> None:
    reader.sh("mkdir -p warehouse")
    reader.sh(f"lake gateway --warehouse warehouse {options}")


def start_gateway_with_users(reader: Reader) -> None:
    """Blocks of SQL then go to it, from the administrator."""
    for user in ("root --admin", "ann"):
        reader.sh(f"lake gateway user {user} >>users")
    start_gateway(reader, "--users users")
    use_psql(reader, "root")


def use_psql(reader: Reader, user: str) -> None:
    reader.sql_client = f"PGPASSWORD=';' psql -X -v ON_ERROR_STOP=1 -h localhost -U {user} -f"


def make_certificate(reader: Reader, certificate: str, key: str) -> None:
    reader.sh(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=h1 -out {certificate} -keyout {key} "
              "-addext subjectAltName=DNS:h1,DNS:g1,DNS:gate -addext basicConstraints=CA:FALSE")


def start_s3(reader: Reader, *buckets: str) -> pathlib.Path:
    """Returns the folder with the buckets."""
    root = HOME / "s3"
    for bucket in buckets:
        (root / bucket).mkdir(parents=True)
    server = Daemon([PROGRAMS / "s3-server", "--access-key", "reader", "--secret-key", "reader-secret", root], HOME / "logs/s3")
    reader.environment |= {"AWS_ENDPOINT_URL": f"http://{server.listening('s3')['s3']}", "AWS_ALLOW_HTTP": "true", "AWS_REGION": "us-east-1",
                           "AWS_ACCESS_KEY_ID": "reader", "AWS_SECRET_ACCESS_KEY": "reader-secret"}
    return root


def start_kafka(topic: str) -> str:
    """Returns the address of the broker. It is that of the tests, because the sandbox cannot install one."""
    return Daemon([PROGRAMS / "kafka-broker", topic], HOME / "logs/kafka").listening("kafka")["kafka"]


def start_postgres(reader: Reader, database: str, *users: str) -> str:
    """At the usual port, without TLS. Returns the command of its client."""
    reader.examples["?sslmode=verify-full"] = ""
    reader.environment["CRM_PASSWORD"] = "any"
    server = Postgres(HOME / "postgres", "wal_level=logical", "shared_buffers=16MB", port=5432)
    server.sql(f"CREATE DATABASE {database}")
    for user in users:
        server.sql(f"CREATE ROLE {user} LOGIN SUPERUSER")
    return f"psql -X -At -v ON_ERROR_STOP=1 postgres://lake@127.0.0.1/{database}"


def copy_example(name: str, to: str) -> None:
    shutil.copytree(ROOT / "examples" / name, to, ignore=shutil.ignore_patterns("warehouse"), dirs_exist_ok=True)
