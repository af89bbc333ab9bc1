"""Tables that are kept up to date, under random changes: by the unit tests, and by the program beside `deltalake`."""
import argparse
import json
import os
import pathlib
import random
import subprocess
import time

from figures import JOBS, PYTHON, Figures, fired
from processes import BIN, ROOT, Point, run, unit_tests

# Moments of a step at which its process dies.
POINTS = ["task-before-close", "driver-before-commit", "driver-after-note", "commit-before-put", "driver-after-commit",
          "quarantine-after-commit"]
ROUNDS = 4


def unit(figures: Figures, what: str, crate: str, tests: str, variable: str, cases: int, seed: int) -> None:
    started = time.monotonic()
    [folder] = ROOT.glob(f"engine/*/{crate}")
    done = subprocess.run([unit_tests(f"lake_engine_{crate}"), tests], capture_output=True, text=True, cwd=folder,
                          env={**os.environ, variable: str(cases), "LAKE_SEED": str(seed)})
    if "running 0 tests" in done.stdout:
        raise SystemExit(f"no unit test is named {tests}: it may have moved to another module or crate")
    figures.say(f"{what}, {time.monotonic() - started:.0f} s: {(done.stdout.strip().splitlines() or ['no output'])[-1]}")
    figures.count("violations", int(done.returncode != 0), cases)


def late_and_repeated(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """random changes in any order and any runs, with lost drivers, quarantines and merges at once: the tables of the rules"""
    figures = Figures()
    unit(figures, "in memory", "keyed", "tests::", "LAKE_HISTORIES", arguments.seeds, arguments.seed)
    unit(figures, "whole jobs", "driver", "tests::chance::", "LAKE_CASES", max(1, arguments.seeds // 50), arguments.seed)
    return figures


def arrive(file: pathlib.Path, chance: random.Random, times: list[int]) -> None:
    """Changes of few keys, each at a time of its own. Some delete their key, and some have a city that is quarantined."""
    lines = ["id,at,city,op"]
    for _ in range(chance.randint(5, 20)):
        city = chance.choice(["Rom", "Ulm", "Bonn", "?", ""])
        lines.append(f"{chance.randrange(8)},{times.pop()},{city},{'u' if city else 'd'}")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("\n".join(lines) + "\n")


def submit(folder: pathlib.Path, job: str, environment: dict[str, str]) -> "subprocess.Popen[bytes]":
    command = [BIN / "lake-submit", "--deploy-mode", "local", "--local-dir", folder / "spill", JOBS / "silver.toml",
               "--conf", f"job.name={job}", "--conf", f"warehouse.root={folder / 'warehouse'}",
               "--start-at", "beginning", "--param", f"changes={folder / 'changes' / job}"]
    with open(folder / f"{job}.log", "a") as log:
        return subprocess.Popen([str(part) for part in command], stderr=log, env={**os.environ, **environment})


def compared(verb: str, folder: pathlib.Path) -> dict[str, bool]:
    answer: dict[str, bool] = json.loads(run([PYTHON, JOBS / "silver_reader.py", verb, folder], capture_output=True).stdout)
    return answer


def killed_beside_another(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """two jobs merge into one table at once, one is killed anywhere, deltalake cleans up: its own merge gives the same rows"""
    figures, cases, kills, failed = Figures(), max(1, arguments.runs // 5), 0, 0
    wrong: dict[str, int] = {}
    for case in range(cases):
        chance, folder = random.Random(arguments.seed + case), scratch / str(case)
        times = chance.sample(range(1000), 1000)
        for number in range(ROUNDS):
            for job in ["one", "two"]:
                arrive(folder / "changes" / job / f"{number}.csv", chance, times)
            point = Point(folder / f"points-{number}", chance.choice(POINTS), "kill")
            doomed, other = submit(folder, "one", point.environment), submit(folder, "two", {})
            doomed.wait()
            failed += (submit(folder, "one", {}).wait() != 0) + (other.wait() != 0)
            kills += len(point.fired())
            if number == ROUNDS // 2:
                compared("vacuum", folder)
        for what, is_so in compared("compare", folder).items():
            wrong[what] = wrong.get(what, 0) + (not is_so)
    fired(kills > 0, "no process was killed")
    figures.say(f"{kills} kills")
    figures.count("runs that failed", failed, 2 * ROUNDS * cases)
    for what, count in wrong.items():
        figures.count(f"{what} differs", count, cases)
    return figures


ROWS = {"56": late_and_repeated, "59": killed_beside_another}
