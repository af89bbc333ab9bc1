"""The ways in which Lake runs each statement, with a layout and switches of the engine for each."""
import dataclasses
import random
from collections.abc import Sequence

from tables import MAX_ROWS

WAYS = ["plain", "1-core", "4-cores", "workers", "little-memory", "job"]
# Schemas with the same tables. Lake itself writes the last one.
LAYOUTS = ["layout1", "layout2", "layout3", "layout4", "written"]
# A job is a process of its own.
JOB_PERCENT = 2
# Each with the value that it does not have by default, and the percentage of runs that set it.
SWITCHES = {"cached_columns=false": 40, "plain_not_in=true": 25, "ordered_joins=false": 10, "pushdown_filters=true": 5,
            "quick_aggregates=false": 5}
CLUSTER_SWITCHES = {"divided_joins=true": 45, "fused_stages=false": 25, "chained_join_filters=true": 15, "adapted_stages=false": 30,
                    "shuffle_compression=true": 50}


@dataclasses.dataclass(frozen=True)
class Run:
    way: str
    layout: str
    switches: dict[str, str]

    def __str__(self) -> str:
        return " ".join([self.way, "in", self.layout, *(f"{name}={value}" for name, value in self.switches.items())])


def choose_runs(seed: int, number: int, ways: Sequence[str], table_rows: int) -> list[Run]:
    """A run is the same whichever other ways are chosen."""
    runs = []
    for way in ways:
        rng = random.Random(f"{seed} {number} {way}")
        run = Run(way, rng.choice(LAYOUTS), choose_switches(rng, way, table_rows))
        if way != "job" or len(ways) == 1 or rng.randrange(100) < JOB_PERCENT:
            runs.append(run)
    return runs


def choose_switches(rng: random.Random, way: str, table_rows: int) -> dict[str, str]:
    if way == "plain":
        return {"plain": "true"}
    is_cluster = way in ("workers", "job")
    chances = SWITCHES | (CLUSTER_SWITCHES if is_cluster else {})
    switches = dict(switch.split("=") for switch, percent in chances.items() if rng.randrange(100) < percent)
    # Only with their true size do tables have exact statistics.
    if is_cluster or rng.randrange(100) < (85 if way == "4-cores" else 30):
        planned_rows = rng.choice([2_000_000, 5_000_000, 10_000_000] if is_cluster else [200_000, 1_000_000, 10_000_000])
        switches["size_factor"] = str(planned_rows // table_rows)
    if table_rows < MAX_ROWS and (way == "little-memory" or rng.randrange(100) < 40):
        switches["batch_rows"] = str(table_rows // rng.choice([4, 7, 12]))
    return switches
