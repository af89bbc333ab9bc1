"""Today's programs continue with what release 0.1.0 stored, and offer all that it offered.

The data is in tests/releases/00b7a18b. LAKE_BIN names the folder of the programs.
"""
import contextlib
import fcntl
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from collections.abc import Iterable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/harness/python"))

from processes import Daemon  # noqa: E402 (found by the line above)

STATE = ROOT / "tests/releases/00b7a18b/state.tar.gz"
# Jobs remember their files by path, and the release ran here.
HOME = pathlib.Path("/tmp/lake-release")
MARKER = ".made-by-test-release"
# The warehouse of a query, by a name in its text. All other queries read that of `members`.
WAREHOUSES = {"gold.sales_by_city": "star", "bronze.orders": "star", "'churn'": "platform"}


class Release(unittest.TestCase):
    def test_a_second_day_on_its_data_gives_all_that_the_release_gave(self) -> None:
        with exclusive_folder(HOME):
            subprocess.run(["tar", "--extract", "--no-same-owner", "--no-overwrite-dir", "--file", STATE], cwd=HOME, check=True)
            expected = json.loads((HOME / "expected.json").read_text())
            with cluster() as (master, pages):
                for job in ("members", "star"):
                    lake("submit", "--master", master, "--param", "day=2026-09-02", f"{job}/job.toml")
                found = ask_master(master, pages)
            found |= {query: {rows(query)} for query in expected if query.startswith("SELECT ")}
            found |= {command: options(command) for command in expected if command.startswith("lake ")}
        self.assertEqual(found.keys(), expected.keys())
        for topic, promised in expected.items():
            with self.subTest(topic):
                self.assertFalse(set(promised) - found[topic], f"missing from {sorted(found[topic])}")


class ExclusiveFolder(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "release"
        self.folder.mkdir()
        (self.folder / "file").touch()

    def test_the_folder_of_another_program_is_left_alone(self) -> None:
        with self.assertRaises(FileExistsError), exclusive_folder(self.folder):
            pass
        self.assertTrue((self.folder / "file").exists())

    def test_leftovers_of_a_killed_run_are_removed(self) -> None:
        (self.folder / MARKER).touch()
        with exclusive_folder(self.folder):
            self.assertFalse((self.folder / "file").exists())
        self.assertFalse(self.folder.exists())


@contextlib.contextmanager
def exclusive_folder(folder: pathlib.Path) -> Iterator[None]:
    """Makes the folder for one run at a time, and removes it afterwards. Only a folder with our marker is ever removed."""
    def remove() -> None:
        if (folder / MARKER).exists():
            shutil.rmtree(folder)

    # The lock stays, because another run may be waiting for it. It is a folder, which other users may open in /tmp, too.
    lock = folder.with_suffix(".lock")
    lock.mkdir(exist_ok=True)
    with contextlib.ExitStack() as stack:
        descriptor = os.open(lock, os.O_RDONLY)
        stack.callback(os.close, descriptor)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        remove()
        if folder.exists():
            raise FileExistsError(f"{folder} exists, and this test did not make it: move it away")
        folder.mkdir()
        (folder / MARKER).touch()
        stack.callback(remove)
        yield


@contextlib.contextmanager
def cluster() -> Iterator[tuple[str, str]]:
    """A master on the stored data, and a worker. Gives the URL of the master and that of its pages."""
    # By default the stored runs would be deleted 30 days after the release made them.
    with daemon("lake-master", ["--rest-port", 0, "--history-max-age", 0, "--data-dir", HOME / "master"]) as addresses:
        url = f"lake://{addresses['grpc']}"
        with daemon("lake-worker", ["--flight-port", 0, "-c", 2, "-m", "2g", "-d", HOME / "work", url]):
            yield url, f"http://{addresses['http']}"


@contextlib.contextmanager
def daemon(name: str, arguments: Iterable[object]) -> Iterator[dict[str, str]]:
    """Gives the addresses where it listens. A failure shows the end of its log."""
    log = HOME / f"{name}.log"
    started = Daemon([program(name), "--host", "127.0.0.1", "--port", 0, "--webui-port", 0, *arguments], log)
    with started.log, started.process:
        try:
            yield started.listening("grpc", "http")
        except BaseException as error:
            error.add_note(f"the end of {log.name}:\n{log.read_text()[-1000:]}")
            raise
        finally:
            started.stop()


def ask_master(master: str, pages: str) -> dict[str, set[str]]:
    """What the master offers, under the keys of expected.json."""
    api = f"{pages}/api/v1"
    # The stored schedule adds a run of its own once a 29 February has passed.
    runs = [run for run in json.loads(fetch(f"{api}/applications")) if run["name"] != "yearly"]
    found = {
        "runs": {str(len(runs))},
        "schedule": set(re.findall("yearly", lake("submit", "--master", master, "--list"))),
        "routes": set(json.loads(fetch(f"{api}/openapi.json"))["paths"]),
    }
    for path in ("", "/steps", "/jobs", "/stages"):
        found[f"fields of a run{path}"] = field_paths(json.loads(fetch(f"{api}/applications/{runs[-1]['id']}{path}")))
    found["metrics"] = set(re.findall(r"# TYPE (lake_\w+)", fetch(f"{pages}/metrics")))
    return found


def rows(query: str) -> str:
    job = next((job for name, job in WAREHOUSES.items() if name in query), "members")
    return lake("sql", "--warehouse", f"{job}/warehouse", "--output", "csv", query)


def options(command: str) -> set[str]:
    return set(re.findall(r"--[a-z][a-z-]+", lake(*command.split()[1:], "--help")))


def field_paths(value: object, path: str = "") -> set[str]:
    """The path of each field of a JSON value, such as `[].reads[].name`."""
    if isinstance(value, dict):
        return {path}.union(*(field_paths(inner, f"{path}.{key}") for key, inner in value.items()))
    if isinstance(value, list):
        return {path}.union(*(field_paths(inner, f"{path}[]") for inner in value))
    return {path}


def lake(*arguments: str) -> str:
    done = subprocess.run([program("lake"), *arguments], capture_output=True, text=True, cwd=HOME, timeout=300)
    if done.returncode != 0:
        raise AssertionError(f"lake {' '.join(arguments)}: exit code {done.returncode}\n{done.stderr}")
    return done.stdout


def program(name: str) -> pathlib.Path:
    return pathlib.Path(os.environ["LAKE_BIN"]).resolve() / name


def fetch(url: str) -> str:
    with urllib.request.urlopen(url, timeout=20) as answer:
        return answer.read().decode()


if __name__ == "__main__":
    unittest.main()
