"""scripts/bench with real programs, one of which is broken. LAKE_BIN names their folder."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
import unittest

BENCH = pathlib.Path(__file__).resolve().parents[3] / "scripts/bench"


class BrokenProgram(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def bench(self, sections, broken, stand_in):
        """What it printed as an error, and its figures by section."""
        programs = self.folder / "programs"
        programs.mkdir()
        for program in pathlib.Path(os.environ["LAKE_BIN"]).resolve().iterdir():
            (programs / program.name).symlink_to(shutil.which(stand_in) if program.name == broken else program)
        figures = self.folder / "figures.json"
        done = subprocess.run([BENCH, "--sections", sections, "--data", self.folder / "data", "--json", figures],
                              env={**os.environ, "LAKE_BIN": str(programs)}, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr, {found["section"]: found for found in json.loads(figures.read_text())["figures"]}

    def test_the_next_section_runs_after_a_program_has_failed(self):
        error, figures = self.bench("pages,latency", "lake-bench", "false")
        self.assertIn("failed: pages\n", error)
        self.assertIn("exit code 1", figures["pages"]["failure"])
        self.assertEqual(len(figures["latency"]["runs"]), 20)

    def test_an_unexpected_answer_fails_its_section_with_a_trace(self):
        error, figures = self.bench("pages", "lake-bench", "true")
        self.assertIn("failed: pages\n", error)
        self.assertIn("Traceback", figures["pages"]["failure"])

    def test_a_cluster_that_cannot_start_leaves_no_master_behind(self):
        _, figures = self.bench("latency", "lake-worker", "false")
        self.assertIn("ended before it listened", figures["latency"]["failure"])
        self.assertEqual(self.running(self.folder), "")

    def test_sigterm_ends_the_daemons(self):
        data = self.folder / "data"
        with subprocess.Popen([BENCH, "--sections", "idle", "--data", data, "--json", data / "figures.json"],
                              stdout=subprocess.DEVNULL) as bench:
            deadline = time.monotonic() + 60
            # The section rests for some seconds once its master and both workers run.
            while (daemons := len(self.running(data / "idle-").split())) < 3 and time.monotonic() < deadline:
                time.sleep(0.1)
            bench.terminate()
        self.assertGreaterEqual(daemons, 3)
        self.assertEqual(bench.returncode, 130)
        self.assertEqual(self.running(data), "")

    def running(self, path):
        """A line for each process whose arguments name the path."""
        return subprocess.run(["grep", "-lsF", "-f", "-", *pathlib.Path("/proc").glob("[0-9]*/cmdline")],
                              input=str(path), capture_output=True, text=True).stdout
