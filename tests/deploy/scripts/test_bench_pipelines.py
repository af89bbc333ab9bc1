"""The section pipelines of scripts/bench: its ratios, its limit, its tables, and its comparison of answers."""
import pathlib
import sys

import duckdb
import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/harness/python"), str(ROOT / "bench")]

from pipelines import answers, limits, section, tables  # noqa: E402 (found by the line above)
from pipelines.report import report  # noqa: E402
from pipelines.results import Measured, Result  # noqa: E402
from pipelines.workloads import BY_NAME  # noqa: E402

ENGINES = ["local", "duckdb", "polars", "sail"]


def result(name, differences=(), **seconds):
    """Memory is a hundred times the seconds."""
    runs = {engine: [Measured(value, 100 * value, 1, {}, 0)] for engine, value in seconds.items()}
    return Result(BY_NAME[name], runs, differences=dict.fromkeys(differences, "other values"))


def test_each_workload_is_compared_with_its_own_best_peer():
    figures = report([result("distinct", local=2, duckdb=1, polars=4), result("top_two", local=4, duckdb=8, polars=0.5)], ENGINES)
    assert figures["local_best_time"] == pytest.approx(4)
    assert figures["local_duckdb_memory"] == pytest.approx(1)
    assert figures["local_duckdb_memory_worst"] == 2
    assert "failure" not in figures


def test_a_short_workload_is_in_the_mean_but_is_not_the_worst():
    figures = report([result("lookup", local=0.8, duckdb=0.1), result("distinct", local=2, duckdb=1)], ENGINES)
    assert figures["local_best_time"] == pytest.approx(4)
    assert figures["local_best_time_worst"] == 2


def test_a_peer_with_another_answer_is_not_the_best_and_fails_the_section():
    figures = report([result("distinct", ["sail"], local=2, duckdb=1, sail=0.3)], ENGINES)
    assert figures["local_best_time"] == pytest.approx(2)
    assert figures["failure"] == "distinct, sail: other values"


def test_only_a_slow_peer_other_than_duckdb_loses_its_further_runs():
    measured = result("distinct", local=9, duckdb=9, polars=1, sail=2)
    assert [engine for engine in ENGINES if section.is_far_behind(measured, engine)] == ["sail"]


def test_the_limit_reads_only_the_columns_that_a_workload_needs(tmp_path):
    tables.make(tmp_path / "input", 10_000, ["pageviews"])
    table = tmp_path / "input/pageviews"
    assert limits.needed_columns(BY_NAME["struct_field"], table, ["form", "views"]) == ["client.screen.form"]
    assert limits.needed_columns(BY_NAME["lookup"], table, ["id", "client"]) == [
        "id", "cookie", "client.screen.form", "client.screen.width", "client.software", "client.entry"]


def test_a_table_is_made_again_only_when_its_definition_has_changed(tmp_path):
    def made_at(events):
        tables.make(tmp_path / "input", events, ["stores", "users"])
        return [(tmp_path / "input" / name / "part-00000.parquet").stat().st_mtime_ns for name in ["stores", "users"]]
    (stores, users), (later_stores, later_users) = made_at(10_000), made_at(20_000)
    assert later_stores == stores
    assert later_users > users


@pytest.mark.parametrize(("rows", "difference"), [
    ("(2, 2.5), (1, 1.5)", None), ("(1, 1.5)", "expected 2 rows"), ("(1, 1.5), (3, 2.5)", "other values"), ("(1, 2.5), (2, 1.5)", "other floats")])
def test_answers_are_equal_only_with_the_same_rows(tmp_path, rows, difference):
    for name, values in {"expected": "(1, 1.5), (2, 2.5)", "found": rows}.items():
        (tmp_path / name).mkdir()
        duckdb.sql(f"SELECT id, x::DOUBLE AS x FROM (VALUES {values}) AS t(id, x)").write_parquet(f"{tmp_path}/{name}/answer.parquet")
    workload = BY_NAME["distinct"]
    found = answers.difference(workload, answers.digest(workload, tmp_path / "expected"), tmp_path / "found")
    assert found.startswith(difference) if difference else found is None
