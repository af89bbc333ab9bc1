"""Asks the program what it has, and compares the pages with that, or rewrites them.

    python main.py PROGRAMS check|write
"""
import difflib
import json
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

import postgres_page
import processes
import psycopg
import pyspark_pages
import sql_pages
import trials
from entries import ROOT, SPARK_NAMES, read_sections
from postgres_examples import verified_examples
from pyspark.errors import PySparkException
from pyspark.sql.connect.functions.builtin import _invoke_function, lit
from pyspark.sql.connect.session import SparkSession

END = "<!-- end -->\n"
SHOWN_LINES = 20


def main(programs: pathlib.Path, action: str) -> None:
    spark_names = json.loads(SPARK_NAMES.read_text())
    sent = {name for names in spark_names["python_functions"].values() for name in names.split()}
    rules = json.loads(subprocess.run([programs / "lake-gateway", "reference"], stdout=subprocess.PIPE, check=True).stdout)
    sections = read_sections("functions")
    described = {name for section in sections for entry in section.entries for name in entry.function_names}
    with tempfile.TemporaryDirectory(prefix="lake-reference-") as name:
        folder = pathlib.Path(name)
        (folder / "warehouse").mkdir()
        with processes.Gateway(folder, folder / "warehouse", "--python", sys.executable, programs=programs) as gateway:
            spark = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
            listed = {row[0] for row in spark.sql("SHOW FUNCTIONS").collect()}
            unknown = unknown_functions(spark, sent - described)
            refused_calls = rules["refused_calls"] + trials.refused_calls(spark)
            spark.stop()
            postgres = postgres_blocks(f"postgresql://reference@{gateway.ports['postgres']}/lake", folder)
        # Only the client of Spark Connect has some of these.
        for call in refused_calls:
            if call["name"] not in spark_names["classes"][call["class"]]:
                spark_names["classes"][call["class"]].append(call["name"])
        refusals = check_lines(programs, folder, pyspark_pages.probes(spark_names))
    if problems := sql_pages.problems(sections, listed, set(spark_names["functions"])):
        sys.exit("\n".join([*problems, "tests/sql/README.md says how to write an entry"]))
    by_gateway = pyspark_pages.gateway_refusals(spark_names, refused_calls, unknown, described)
    if problems := pyspark_pages.problems(spark_names, refusals, by_gateway):
        sys.exit("\n".join([*problems, "python/lake_spark/check_calls.py has the tables of lake check"]))
    pages = {
        "functions": sql_pages.functions(sections, spark_names),
        "statements": sql_pages.entries_page(read_sections("statements"), "statement"),
        "types": sql_pages.entries_page(read_sections("types"), "type"),
        "postgres-functions": postgres,
        "pyspark-calls": pyspark_pages.calls(spark_names, refusals),
        "pyspark-options": pyspark_pages.options(rules, refusals),
        "pyspark-settings": pyspark_pages.settings(rules["settings"]),
    }
    stale = [page for page, blocks in pages.items() if not update(page, blocks, action)]
    if stale:
        sys.exit(f"stale in docs/reference: {', '.join(stale)}; scripts/test reference --write rewrites the pages")
    print(f"{len(pages)} pages are current, with {len(described)} functions of Spark's dialect")


def unknown_functions(spark: SparkSession, doubtful: set[str]) -> set[str]:
    """The names that a data frame cannot call. It has some that SQL lacks."""
    unknown = set()
    for name in doubtful:
        try:
            spark.range(1).select(_invoke_function(name, lit(1))).columns  # noqa: B018
        except PySparkException as error:
            # Any other error is about the argument.
            if f"there is no function '{name}'" in str(error):
                unknown.add(name)
    return unknown


def postgres_blocks(gateway_url: str, folder: pathlib.Path) -> list[str]:
    with psycopg.connect(gateway_url, autocommit=True) as connection:
        own = [row[0] for row in connection.execute("SELECT * FROM lake_functions()")]
        kinds: list[Any] = connection.execute("SELECT proname, max(prokind) FROM pg_proc GROUP BY proname").fetchall()
    functions = postgres_page.classify(own, dict(kinds))
    with processes.Postgres(folder / "postgres") as server:
        examples = verified_examples(gateway_url, server.url)
    if problems := postgres_page.problems(functions, examples):
        sys.exit("\n".join([*problems, "the examples are in tests/interface/reference/postgres_examples.sql"]))
    return postgres_page.blocks(functions, examples)


def check_lines(programs: pathlib.Path, folder: pathlib.Path, lines: list[str]) -> dict[str, str]:
    """The lines of Python that `lake check` finds fault with, each with its message."""
    program = folder / "probes.py"
    program.write_text("\n".join(lines))
    checked = subprocess.run([programs / "lake", "check", "--output=json", program], stdout=subprocess.PIPE)
    return {lines[finding["line"] - 1]: finding["message"] for finding in json.loads(checked.stdout)["findings"]}


def update(name: str, blocks: list[str], action: str) -> bool:
    """Whether the page is current afterwards."""
    path, begin = ROOT / f"docs/reference/{name}.md", f"<!-- generated: {name} -->\n"
    page = path.read_text()
    head, rest = page.split(begin)
    current = head + begin + "".join(f"\n{block}\n" for block in blocks) + "\n" + END + rest.split(END)[1]
    if action == "write":
        path.write_text(current)
        return True
    for line in list(difflib.unified_diff(page.split("\n"), current.split("\n"), path.name, "current", n=0, lineterm=""))[:SHOWN_LINES]:
        print(line)
    return page == current


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), sys.argv[2])
