"""The section rights: what a row policy costs TPC-H, and what the audit costs a lookup. Runs itself in the Python of the clients."""
import argparse
import json
import math
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from typing import Any

PASSWORD = "bench"
LOOKUPS = 1_000
# The tables with a policy, and their keys. One row in a thousand is another tenant's, in each file.
KEYS = {"customer": "c_custkey", "orders": "o_orderkey", "lineitem": "l_orderkey"}
OTHERS = ["nation", "region", "part", "partsupp", "supplier"]


def rights(arguments: argparse.Namespace, scratch: pathlib.Path, tpch: pathlib.Path) -> dict[str, object]:
    """`tpch` has the tables of TPC-H as Delta tables."""
    import processes
    import serve
    from needs import python_with

    python_with(serve.PYTHON, serve.MODULES, serve.PACKAGES)
    shutil.copytree(tpch, scratch / "warehouse/source")
    lines = [processes.run([processes.BIN / "lake", "gateway", "user", *words], input=PASSWORD, capture_output=True).stdout
             for words in (["root", "--admin"], ["ann"])]
    (scratch / "users").write_text("".join(lines))
    options = ["--users", scratch / "users", "--result-cache", 0]
    with (processes.Gateway(scratch / "audited", scratch / "warehouse", *options) as audited,
          processes.Gateway(scratch / "plain", scratch / "warehouse", *options, "--audit-retention", 0) as plain):
        words = [audited.ports["postgres"], plain.ports["postgres"], processes.ROOT / "examples/tpch/sql", arguments.runs]
        runs = json.loads(processes.run([serve.PYTHON, __file__, *words], stdout=subprocess.PIPE).stdout)
    medians = {name: [statistics.median(seconds) for seconds in both] for name, both in runs["tpch"].items()}
    without_s, with_s = (sum(both[side] for both in medians.values()) for side in (0, 1))
    plain_ms, audited_ms = (1000 * statistics.median(seconds) for seconds in runs["lookups"])
    table = "\n".join(f"{name} {without:8.3f} {policy:8.3f} {policy / without:6.2f}" for name, (without, policy) in medians.items())
    return {"what": f"TPC-H at SF{arguments.scale:g} with a row policy on {', '.join(KEYS)}, and a lookup with the audit; medians",
            "without_policy_s": without_s, "with_policy_s": with_s, "ratio": with_s / without_s,
            "ratio_geometric_mean": statistics.geometric_mean(policy / without for without, policy in medians.values()),
            "lookup_ms": plain_ms, "audited_lookup_ms": audited_ms, "audit_cost_ms": audited_ms - plain_ms, "table": table, "runs": runs}


def measure(audited: str, plain: str, folder: str, runs: str) -> dict[str, object]:
    import psycopg

    def connect(user: str, address: str) -> psycopg.Connection[Any]:
        return psycopg.connect(f"postgresql://{user}:{PASSWORD}@{address}/lake", autocommit=True, prepare_threshold=None)

    def timed(connection: Any, text: str) -> tuple[float, list[Any]]:
        started = time.monotonic()
        rows = connection.execute(text).fetchall()
        return time.monotonic() - started, rows

    fill(connect("root", audited))
    sides, tpch = [connect("ann", plain), connect("ann", audited)], {}
    # Before TPC-H, which only one of the gateways runs. The second of a pair is quicker, so the sides take turns.
    lookups: list[list[float]] = [[], []]
    for key in range(LOOKUPS):
        for side in (key % 2, 1 - key % 2):
            lookups[side].append(timed(sides[side], f"SELECT c_name FROM own.customer WHERE c_custkey = {key}")[0])
    for file in sorted(pathlib.Path(folder).glob("q*.sql")):
        texts = [file.read_text().replace("tpch.", f"{schema}.") for schema in ("own", "shared")]
        # The first runs fill caches.
        first, *later = [[timed(sides[1], text) for text in texts] for _ in range(int(runs) + 1)]
        check(file.stem, first[0][1], first[1][1])
        tpch[file.stem] = [[both[side][0] for both in later] for side in (0, 1)]
    return {"tpch": tpch, "lookups": lookups}


def fill(root: Any) -> None:
    """The schema `own` has only ann's rows. `shared` has all, and policies."""
    for schema in ("own", "shared"):
        root.execute(f"CREATE SCHEMA {schema}")
        root.execute(f"GRANT SELECT ON SCHEMA {schema} TO ann")
        for table in OTHERS:
            root.execute(f"CREATE TABLE {schema}.{table} AS TABLE source.{table}")
    for table, key in KEYS.items():
        root.execute(f"CREATE TABLE own.{table} AS SELECT * FROM source.{table} WHERE {key} % 1000 <> 1")
        root.execute(f"CREATE TABLE shared.{table} AS SELECT *, CASE WHEN {key} % 1000 = 1 THEN 'bob' ELSE 'ann' END AS tenant FROM source.{table}")
        root.execute(f"CREATE POLICY tenant ON shared.{table} USING (tenant = current_user)")
        root.execute(f"ALTER TABLE shared.{table} ENABLE ROW LEVEL SECURITY")


def check(name: str, expected: list[Any], found: list[Any]) -> None:
    pairs = [pair for rows in zip(expected, found) for pair in zip(*rows)]
    if len(expected) != len(found) or not all(math.isclose(one, other) if isinstance(one, float) else one == other for one, other in pairs):
        sys.exit(f"{name} has another answer with the policy")


if __name__ == "__main__":
    print(json.dumps(measure(*sys.argv[1:])))
