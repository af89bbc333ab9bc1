"""The section models: a forest over made-up rows, and its scores of ten times as many."""
import argparse
import json
import pathlib
import statistics
from collections.abc import Callable
from typing import Any

from processes import ROOT, Cluster, run

FEATURES = [f"f{number}" for number in range(1, 21)]
# The target follows from four features, one of them in a wave and two together; the rest is chance.
SCORE = "4 * f1 + 6 * (f2 - 0.5) * (f3 - 0.5) + 2 * sin(6 * f4) - 2"
JOB = """
[job]
name = "models"
version = 2

[warehouse]
root = "warehouse"

[[table]]
name = "bench.examples"
mode = "overwrite"
# Several files, so that all cores score.
target_file_size = "8MiB"
sql = "SELECT *, chance < 1 / (1 + exp(-(SCORE))) AS target FROM (SELECT DRAWN FROM (SELECT explode(sequence(1, ROWS)) AS id) AS made) AS drawn"

[[model]]
name = "forest"
kind = "random_forest"
from = "bench.examples"
target = "target"
features = LIST

[[table]]
name = "bench.scores"
mode = "overwrite"
sql = "SELECT count(*) AS n, avg(predict('forest', FEATURES)) AS mean FROM (SELECT explode(sequence(1, 10)) AS copy) AS copies CROSS JOIN bench.examples"

[[export]]
name = "auc"
sql = "SELECT max_by(auc, trained_at) AS auc FROM models.forest"
path = "auc.csv"
"""


def text(rows: int) -> str:
    """The job over so many rows."""
    drawn = [f"pmod(hash(id, '{name}'), 100000) / 100000 AS {name}" for name in ["chance", *FEATURES]]
    places = {"SCORE": SCORE, "DRAWN": ", ".join(drawn), "ROWS": str(rows), "LIST": json.dumps(FEATURES),
              "FEATURES": ", ".join(FEATURES)}
    job = JOB
    for place, words in places.items():
        job = job.replace(place, words)
    return job


def models(arguments: argparse.Namespace, scratch: pathlib.Path,
           peer: Callable[[str], pathlib.Path]) -> dict[str, Any]:
    """On the cluster, and beside it scikit-learn with its own settings on the same rows and two cores."""
    rows = arguments.rows // 10
    job = scratch / "job.toml"
    job.write_text(text(rows))
    runs: dict[str, list[float]] = {"train": [], "score": []}
    with Cluster(scratch / "cluster") as cluster:
        cluster.submit(job, "--only", "bench.examples")
        for _ in range(arguments.runs):
            runs["train"].append(cluster.submit(job, "--only", "models.forest"))
            runs["score"].append(cluster.submit(job, "--only", "bench.scores", "--full-refresh"))
        cluster.submit(job, "--only", "export.auc")
    auc = float((scratch / "auc.csv").read_text().split()[1])
    figures: dict[str, Any] = {
        "what": f"a forest of 100 trees over {rows:,} rows of 20 features, and {10 * rows:,} scores, medians",
        "train_s": statistics.median(runs["train"]), "score_s": statistics.median(runs["score"]), "auc": auc, "runs": runs}
    if "scikit-learn" in arguments.peers:
        command = [peer("scikit-learn"), ROOT / "bench/scikit_learn.py", scratch / "warehouse/bench/examples"]
        found = json.loads(run(command, capture_output=True).stdout)
        figures |= {"scikit_learn_train_s": found["seconds"], "scikit_learn_auc": found["auc"],
                    "ratio": figures["train_s"] / found["seconds"]}
    return figures
