"""An aggregate with DISTINCT equals the same aggregate over distinct rows."""
import os
import pathlib
import random
import subprocess

import pytest
from project import PROGRAMS
from sql_client import Client, assert_same, select_list


def calls(names: str, arguments: str) -> list[str]:
    return [f"{name}({{distinct}}{arguments}){{filter}}" for name in names.split()]


def inside(function: str, names: str, arguments: str) -> list[str]:
    """For results that have no fixed order or bytes."""
    return [f"{function}({call})" for call in calls(names, arguments)]


REGRESSIONS = "corr covar_pop covar_samp regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy"
# The calls, by the kind of their arguments `a` and `b`, and by the dialect that has them.
CALLS = {
    "number": {
        "both": calls("count sum avg min max median stddev stddev_pop var_samp var_pop", "a") + calls("regr_count", "a, a"),
        "spark": calls("skewness kurtosis try_sum try_avg product", "a") + calls("percentile percentile_approx", "a, 0.4")
        + calls("histogram_numeric", "a, 9") + inside("sort_array", "collect_list collect_set", "a"),
        "postgres": inside("array_sort", "array_agg", "a"),
    },
    "integer": {
        "both": calls("count bit_and bit_or bit_xor", "a"),
        "spark": calls("approx_count_distinct", "a") + calls("count_min_sketch", "a, 0.5D, 0.5D, 1")
        + inside("hll_sketch_estimate", "hll_sketch_agg", "a") + inside("theta_sketch_estimate", "theta_sketch_agg", "a")
        + inside("sort_array", "approx_top_k", "a, 9") + calls("mode", "a, true"),
        "postgres": calls("approx_distinct approx_median", "a"),
    },
    "string": {"both": calls("count min max", "a") + inside("length", "string_agg", "a, ','")},
    "boolean": {"both": calls("count bool_and bool_or", "a"), "spark": calls("count_if", "a")},
    "pair": {"both": calls(REGRESSIONS, "a, b"), "spark": calls("count", "a, b")},
}
ARGUMENTS = {
    "number": ["x AS a", "d AS a", "m AS a"],
    "integer": ["x AS a", "y AS a"],
    "string": ["s AS a"],
    "boolean": ["x > 0 AS a"],
    "pair": ["x AS a, y AS b", "d AS a, x AS b"],
}


@pytest.mark.parametrize("kind", CALLS)
def test_distinct_in_a_call_equals_distinct_rows(client: Client, table: str, rng: random.Random, kind: str) -> None:
    chosen = CALLS[kind]["both"] + CALLS[kind].get(client.dialect, [])
    keys, grouping = rng.choice([("", ""), *2 * [("g, ", "GROUP BY g ORDER BY g")]])
    kept, condition = rng.choice([*2 * [("", "")], ("y > 1 AS kept, ", " FILTER (WHERE kept)")])
    rows = f"{keys}{kept}{rng.choice(ARGUMENTS[kind])} FROM {table}"
    plain, distinct = ([call.format(distinct=word, filter=condition) for call in chosen] for word in ("", "DISTINCT "))
    expected = client.rows(f"SELECT {select_list(plain)} FROM (SELECT DISTINCT {rows}) AS q {grouping}")
    source = f"FROM (SELECT {rows}) AS q {grouping}"
    labels = [f"{call} {source}" for call in distinct]
    assert_same(labels, client.rows(f"SELECT {select_list(distinct)}, count(*) AS n {source}"), expected)
    # A call that stands alone gets another plan.
    at = rng.randrange(len(chosen))
    assert_same([labels[at]], client.rows(f"SELECT {distinct[at]} AS c {source}"), [[row[at]] for row in expected])


def test_a_distinct_count_of_strings_takes_little_memory_for_each_group(tmp_path: pathlib.Path) -> None:
    groups = 20_000

    def peak_kilobytes(call: str) -> int:
        query = f"SELECT sum(n), sum(m) FROM (SELECT {call} AS n, avg(id) AS m FROM range({groups}) GROUP BY id)"
        with subprocess.Popen([PROGRAMS / "lake", "sql", "--warehouse", tmp_path, query], stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        assert status == 0
        return usage.ru_maxrss

    assert peak_kilobytes("count(DISTINCT string(id))") - peak_kilobytes("count(string(id))") < 5 * groups
