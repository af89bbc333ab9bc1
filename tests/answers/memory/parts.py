"""The tables and queries of each part. A part's folder has a warehouse for Lake and a database with the same tables for DuckDB."""
import dataclasses
import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
from collections.abc import Callable

import cases
import deltalake
import duckdb
import layouts
import generator
import pyarrow
import relations
import reproducers
import tables
from expected import expected_rows
from needs import need_programs
from processes import CACHE, ROOT, run
from project import PROGRAMS
from query import MB, Query

SEED, RANDOM_QUERIES = 1, 500
RANDOM_ROW_BYTES = 130
SMALL_TABLE, SMALL_ROWS = "other.small", 100

Database = duckdb.DuckDBPyConnection


@dataclasses.dataclass
class Part:
    name: str
    folder: pathlib.Path
    queries: list[Query]

    def row_bytes(self, query: Query) -> int:
        """The size of a query's rows in memory: a table counts as often as the query names it."""
        sizes = json.loads((self.folder / "sizes.json").read_text())
        return query.generated_bytes + sum(sizes.get(word, 0) for word in re.findall(r"\w+", query.sql))


def load(name: str) -> Part:
    """Makes what the cache lacks."""
    if name == "tpch":
        # Only the order of query 11 has ties.
        queries = [Query(str(number), (ROOT / f"examples/tpch/sql/q{number:02}.sql").read_text(), is_ordered=True,
                         keys=[1] if number == 11 else None) for number in range(1, 23)]
        return Part(name, cached(name, "", make_tpch), queries)
    if name == "tpcds":
        folder = cached(name, str(generator.PACKAGES), make_tpcds)
        return Part(name, folder, [Query(str(query["number"]), query["spark"], query["duckdb"], query["text"], query["limit"],
                                         query["added"], is_ordered=True, keys=query["keys"])
                                   for query in json.loads((folder / "queries.json").read_text())])
    if name == "random":
        recipe = "".join(file.read_text() for file in sorted((ROOT / "tests/answers/queries").glob("*.py")))
        recipe += f"{SEED} {RANDOM_QUERIES}"
        return Part(name, cached(name, recipe, make_random), random_queries(place("queries", recipe)))
    texts = reproducers.tables(reproducers.QUICK_ROWS if name == "quick" else reproducers.ROWS)
    return Part(name, cached(name, str(texts), functools.partial(make_reproducers, texts)),
                [query for query in reproducers.queries() if name != "quick" or query.name in reproducers.QUICK])


def place(name: str, recipe: str) -> pathlib.Path:
    """In the cache; another recipe has another place."""
    return CACHE / "memory" / f"{name}-{hashlib.sha256((duckdb.__version__ + recipe).encode()).hexdigest()[:12]}"


def cached(name: str, recipe: str, make: Callable[[Database, pathlib.Path], None]) -> pathlib.Path:
    folder = place(name, recipe)
    if (folder / "sizes.json").exists():
        return folder
    print(f"making the tables in {folder}", flush=True)
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "warehouse").mkdir(parents=True)
    with duckdb.connect(folder / "tables.duckdb", config={"autoinstall_known_extensions": "false"}) as database:
        database.execute("SET enable_progress_bar = false")
        make(database, folder)
        names = database.execute("SELECT table_schema, table_name FROM information_schema.tables").fetchall()
        sizes = {table: table_bytes(database.sql(f"FROM {schema}.{table}")) for schema, table in names}
    deltalake.write_deltalake(folder.joinpath("warehouse", *SMALL_TABLE.split(".")), pyarrow.table({"id": range(SMALL_ROWS)}))
    (folder / "sizes.json").write_text(json.dumps(sizes))
    return folder


def make_reproducers(texts: dict[str, str], database: Database, folder: pathlib.Path) -> None:
    for name, text in texts.items():
        table = folder / "warehouse/m" / name
        table.mkdir(parents=True)
        database.sql(text).write_parquet(str(table / "rows.parquet"))
        deltalake.convert_to_deltalake(table)
        create_view(database, "m", table)


def make_tpch(database: Database, folder: pathlib.Path) -> None:
    need_programs(PROGRAMS, ["tpch-tables"])
    run([PROGRAMS / "tpch-tables", "--scale-factor=1", "--out", folder / "warehouse/tpch"], capture_output=True)
    for table in (folder / "warehouse/tpch").iterdir():
        create_view(database, "tpch", table)


def make_tpcds(database: Database, folder: pathlib.Path) -> None:
    generator.install()
    run([generator.PYTHON, "-B", ROOT / "tests/answers/tpcds/export.py", generator.folder(1), 1, folder / "queries.json"])
    for file in generator.folder(1).glob("*.parquet"):
        table = folder / "warehouse" / file.stem
        table.mkdir()
        os.link(file, table / file.name)
        deltalake.convert_to_deltalake(table)
        create_view(database, "main", table)


def make_random(database: Database, folder: pathlib.Path) -> None:
    database.execute("CREATE SCHEMA data")
    with tables.make(SEED) as source:
        layouts.write(source, folder / "warehouse/data", str(SEED))
        for table in tables.TABLES:
            database.from_arrow(source.table(table.name).to_arrow_table()).create(f"data.{table.name}")


def random_queries(file: pathlib.Path) -> list[Query]:
    """The first ones that DuckDB answers, under their numbers in scripts/test queries."""
    if not file.exists():
        print(f"making {RANDOM_QUERIES} random queries in {file}", flush=True)
        queries = []
        with tables.make(SEED) as database:
            for number in range(1, 2 * RANDOM_QUERIES):
                try:
                    case = cases.case(SEED, number, lambda text: expected_rows(database, text)[0][0])
                    expected_rows(database, case.query.text())
                except duckdb.Error:
                    continue
                queries.append({"name": str(number), "sql": case.query.text(), "is_ordered": case.is_ordered})
                if len(queries) == RANDOM_QUERIES:
                    break
        file.write_text(json.dumps(queries))
    return [random_query(query["name"], query["sql"], query["is_ordered"]) for query in json.loads(file.read_text())]


def random_query(name: str, sql: str, is_ordered: bool) -> Query:
    translated = sql
    for words, others in cases.FOR_DUCKDB.items():
        if words != cases.BULK:
            translated = translated.replace(words, others)
    generated = relations.MOST_ROWS * RANDOM_ROW_BYTES + sql.count(cases.BULK) * 480 * MB
    return Query(name, sql, translated, translated.replace(cases.BULK, cases.FOR_DUCKDB[cases.BULK]), is_ordered=is_ordered,
                 generated_bytes=generated)


def create_view(database: Database, schema: str, table: pathlib.Path) -> None:
    files = str(table / "*.parquet").replace("'", "''")
    database.execute(f"CREATE SCHEMA IF NOT EXISTS {schema}; CREATE VIEW {schema}.{table.name} AS FROM '{files}'")


def table_bytes(table: duckdb.DuckDBPyRelation) -> int:
    strings = "".join(f" + coalesce(sum(strlen({name})), 0)" for name, kind in zip(table.columns, table.types) if kind == "VARCHAR")
    return table.aggregate(f"count(*) * {8 * len(table.columns)}{strings}").fetchall()[0][0]
