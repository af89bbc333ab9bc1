"""Filters and joins over Parquet files of other writers give DuckDB's rows, from the files and from the column cache."""
import random
import re

import duckdb
import pyarrow.parquet
import pytest
from project import PROGRAMS
from pyspark.sql.connect.session import SparkSession

import processes

SEEDS = range(3)
ROWS = 20_000
QUERIES = 8
# Each is DuckDB's expression over a number `n`.
COLUMNS = {
    "tiny": "(n % 200 - 100)::TINYINT",
    "small": "(n - 500)::SMALLINT",
    "k": "(n - 500)::INT",
    "wide": "(n - 500) * 9007199254741",
    "x": "CASE n % 50 WHEN 0 THEN 'NaN' WHEN 1 THEN '-0.0' WHEN 2 THEN '0' ELSE ((n - 500) / 8)::TEXT END::DOUBLE",
    "f": "((n - 500) / 8)::FLOAT",
    "bytes": "encode('b' || n)",
    "flag": "n % 2 = 0",
    "d9": "((n - 500) / 4)::DECIMAL(9, 2)",
    "d18": "((n - 500) * 1000003 / 4)::DECIMAL(18, 2)",
    "d30": "((n - 500)::HUGEINT * 10000000000000000003)::DECIMAL(30, 2)",
    "dt": "DATE '1969-01-01' + n::INT",
    "ts": "to_timestamp((n - 500) * 3607.5)",
    "word": "if(n = 0, '', 'w' || n)",
    "line": "repeat('größe ', n % 40) || n",
}


def make_rows(oracle, chance):
    def column(name):
        distinct, null_percent = chance.choice([2, 300, ROWS]), chance.choice([0, 0, 10, 95])
        number = chance.choice([f"(hash(id, '{name}') % {distinct})::BIGINT", f"id * {distinct} // {ROWS}"])
        run = chance.choice([1, 700])
        return f"if(hash(id // {run}, '{name}', 1) % 100 < {null_percent}, NULL, (SELECT {COLUMNS[name]} FROM (SELECT {number} n))) {name}"
    oracle.execute(f"CREATE TABLE t AS SELECT id, {', '.join(map(column, COLUMNS))} FROM range({ROWS}) r(id) ORDER BY id")


def write_files(oracle, chance, folder):
    folder.mkdir(parents=True)
    oracle.execute(f"COPY (FROM t WHERE id < 3000) TO '{folder}/duckdb.parquet'")
    for number, rows in enumerate(["id BETWEEN 3000 AND 4999", "id >= 5000"]):
        pyarrow.parquet.write_table(
            oracle.sql(f"FROM t WHERE {rows}").to_arrow_table(), folder / f"pyarrow-{number}.parquet",
            row_group_size=chance.choice([1_500, ROWS]), data_page_size=chance.choice([300, 1 << 20]), write_batch_size=333,
            data_page_version=chance.choice(["1.0", "2.0"]), compression=chance.choice(["none", "snappy", "zstd"]),
            use_dictionary=chance.sample(list(COLUMNS), 9), dictionary_pagesize_limit=chance.choice([2_000, 1 << 20]),
            write_page_index=chance.random() < 0.7, store_decimal_as_integer=chance.random() < 0.5,
            use_deprecated_int96_timestamps=chance.random() < 0.5, store_schema=False)


def condition(oracle, chance):
    name = chance.choice(["id", *COLUMNS])

    def value():
        [row] = oracle.sql(f"SELECT {name}::TEXT, typeof({name}) FROM t WHERE id >= {chance.randrange(ROWS)} LIMIT 1").fetchall()
        kind = {"VARCHAR": "STRING", "BLOB": "BINARY", "TIMESTAMP WITH TIME ZONE": "TIMESTAMP"}.get(row[1], row[1])
        return f"CAST({'NULL' if row[0] is None else repr(row[0])} AS {kind})"
    return chance.choice([
        lambda: f"{name} {chance.choice(['<', '>=', '<>', '='])} {value()}",
        lambda: f"{name} {chance.choice(['<=', '>'])} {value()}",
        lambda: f"{name} {chance.choice(['IN', 'NOT IN'])} ({value()}, {value()})",
        lambda: f"{name} IS {chance.choice(['NULL', 'NOT NULL', f'DISTINCT FROM {value()}'])}",
        lambda: f"{chance.choice(['word', 'line'])} LIKE '%{chance.randrange(10)}%'",
        lambda: f"({condition(oracle, chance)} {chance.choice(['AND', 'OR'])} {condition(oracle, chance)})",
    ])()


def query(oracle, chance):
    columns, where = ", ".join(["id", *chance.sample(list(COLUMNS), 3)]), condition(oracle, chance)
    key = chance.choice(["id", "k", "wide", "dt"])
    keys = f"(SELECT DISTINCT {key} AS other FROM t WHERE id < {chance.choice([5, 900])}) o"
    join = chance.choice(["", "", "", "INNER", "SEMI", "ANTI", "LEFT", "RIGHT", "FULL"])
    joined = f"{join} JOIN {keys} ON {key} {chance.choice(['=', '=', 'IS NOT DISTINCT FROM'])} other" if join else ""
    return f"SELECT {columns} FROM t {joined} WHERE {where}"


def sorted_rows(table):
    """As text, in which NaN equals itself."""
    return [list(map(str, row.values())) for row in table.sort_by("id").to_pylist()]


def scan_metric(spark, name):
    """Of a join by whose keys DataFusion's reader would drop no row."""
    sql = f"SELECT t.* FROM t JOIN (VALUES {', '.join(f'({key}L)' for key in range(0, ROWS, 100))}) v(other) ON id = other"
    [(number, thousands)] = re.findall(rf"{name}=([\d.]+)( K)?", str(spark.sql(f"EXPLAIN ANALYZE {sql}").collect()))
    return float(number) * (1000 if thousands else 1)


@pytest.fixture
def spark(project):
    (project.folder / "warehouse").mkdir()
    options = ["--local", "--result-cache=0"]
    with processes.Gateway(project.folder / "gateway", project.folder / "warehouse", *options, programs=PROGRAMS) as gateway:
        session = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
        session.conf.set("spark.sql.session.timeZone", "UTC")
        yield session
        session.stop()


def test_scans_keep_the_rows_that_duckdb_keeps(project, spark, seed):
    chance, oracle, folder = random.Random(seed), duckdb.connect(config={"threads": 1}), project.path("t")
    oracle.execute("SET TimeZone = 'UTC'")
    make_rows(oracle, chance)
    write_files(oracle, chance, folder)
    spark.sql(f"CONVERT TO DELTA parquet.`{folder}`")
    spark.sql("ALTER TABLE t SET TBLPROPERTIES ('delta.enableDeletionVectors' = 'true', 'delta.columnMapping.mode' = 'name')")
    assert scan_metric(spark, "dropped_rows") > ROWS // 2
    swap = [f"ALTER TABLE t RENAME COLUMN {old} TO {new}" for old, new in [("word", "was"), ("line", "word"), ("was", "line")]]
    for changes in [[], ["DELETE FROM t WHERE id % 97 = 3 OR id BETWEEN 6000 AND 6400"], swap]:
        for change in changes:
            spark.sql(change)
            oracle.execute(change)
        for sql in (query(oracle, chance) for _ in range(QUERIES)):
            assert sorted_rows(spark.sql(sql).toArrow()) == sorted_rows(oracle.sql(sql).to_arrow_table()), sql
    assert any(scan_metric(spark, "cache_hits") for _ in range(3))
    assert len(list(folder.glob("**/*.parquet"))) == 3, "the files of the other writers were rewritten"
