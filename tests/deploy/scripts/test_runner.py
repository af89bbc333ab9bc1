"""The runner of scripts/test over a real Rust test program, and scripts/cargo over a small crate."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests/harness"), str(ROOT / "tests/harness/python")]

from runner import discovery, jobs, journal, scheduler, tiers  # noqa: E402
from waiting import waiter  # noqa: E402

TESTS = """
#[test] fn a_passes() {}
#[test] fn b_fails_behind_a_line_of_its_child() { std::process::Command::new("echo").arg("ok").status().unwrap(); panic!() }
#[test] fn c_passes() {}
#[test] fn d_aborts() { std::process::abort() }
#[test] fn e_exits_with_success() { std::process::exit(0) }
#[test] fn f_hangs() { loop { std::thread::park() } }
#[test] #[should_panic] fn g_passes() { panic!() }
#[test] fn h_fails() { panic!() }
#[test] fn i_passes() {}
#[test] #[ignore] fn j_is_ignored() {}
"""


def run(tests):
    found = []
    scheduler.run_jobs(jobs.plan_jobs(tests, {}), dict(os.environ), lambda results, _: found.extend(results))
    return found


def suite(tmp_path, *command):
    return [jobs.Test(jobs.Program("suite", command, tmp_path, 60), "", tiers.Tier.CI)]


def test_no_failure_crash_or_hang_hides_another_result(tmp_path):
    subprocess.run(["rustc", "--test", "-o", tmp_path / "tests", "-"], input=TESTS, text=True, check=True)
    *tests, ignored = discovery.rust_tests(jobs.Program("t", (str(tmp_path / "tests"),), tmp_path, 3, is_libtest=True, is_batched=True))
    assert ignored.obstacle and len(tests) == 9
    expected = [(test.name, "passes" in test.name, "passes" not in test.name) for test in tests]
    assert sorted((result.name, result.passed, result.failed) for result in run(tests)) == expected


def test_a_suite_has_the_counts_and_reasons_of_pytest(tmp_path):
    (tmp_path / "test_a.py").write_text("import pytest\ndef test_a(): pass\ndef test_b(): 1 / 0\ndef test_c(): pytest.skip('no disk')\n")
    [result] = run(suite(tmp_path, sys.executable, "-m", "pytest", "-q", "-rs"))
    assert (result.passed, result.failed, result.skipped, result.omissions) == (1, 1, 1, ("test_a.py:4: no disk",))
    assert run(suite(tmp_path, "sh", "-c", "echo 3 passed in 1.0s; exit 1"))[0].failed == 1


def test_a_suite_that_does_not_start_or_tests_nothing_has_not_passed(tmp_path):
    results = run([*suite(tmp_path, "./missing"), *suite(tmp_path, "echo", "NOT TESTED: no disk"), *suite(tmp_path, "true")])
    assert sorted((result.passed, result.failed, result.skipped) for result in results) == [(0, 0, 1), (0, 1, 0), (1, 0, 0)]


def test_other_programs_or_inputs_make_another_run(tmp_path):
    first = journal.identify_run("build", tmp_path, {"TERM": "xterm"})
    assert journal.identify_run("build", tmp_path, {}) == first != journal.identify_run("build", tmp_path, {"LAKE_SEEDS": "9"})
    (tmp_path / "lake-worker").touch(0o755)
    assert journal.identify_run("build", tmp_path, {}) != first


@pytest.mark.parametrize("script", ["set -m; trap '' INT; sleep 600 & echo $! >pid",
                                    "setsid sh -c 'echo $$ >pid; exec sleep 600' & until [ -s pid ]; do :; done"])
def test_a_daemon_that_a_job_leaves_is_ended(tmp_path, script):
    run(suite(tmp_path, "bash", "-c", script))
    program = pathlib.Path(f"/proc/{int((tmp_path / 'pid').read_text())}/exe")
    waiter(10, 0.01)("the end of the daemon", lambda: not program.exists())


def test_a_run_resumes_with_what_has_passed_until_the_build_changes(tmp_path):
    path = tmp_path / "journal"
    journal.Journal(path, "one").record(jobs.Result("a", 1, passed=1))
    path.write_text(path.read_text() + '\n{"name": "cut off')
    journal.Journal(path, "one").record(jobs.Result("b", 1, passed=3, failed=1))
    journal.Journal(path, "one").record(jobs.Result("c", 1, passed=1))
    assert list(journal.Journal(path, "one").passed) == ["a", "c"]
    assert journal.Journal(path, "two").passed == {}


@pytest.mark.parametrize("has_git", [False, True])
def test_checkouts_share_a_build_exactly_when_their_sources_are_equal(tmp_path, has_git):
    for name, word in [("first", "same"), ("second", "same"), ("older", "else")]:
        checkout = tmp_path / name
        (checkout / "scripts").mkdir(parents=True)
        shutil.copy(ROOT / "scripts/cargo", checkout / "scripts")
        (checkout / "Cargo.toml").write_text('[package]\nname = "p"\nedition = "2024"\n[[bin]]\nname = "p"\npath = "p.rs"\n')
        (checkout / "p.rs").write_text(f'fn main() {{ print!("{word}") }}')
        subprocess.run(["cargo", "generate-lockfile", "--offline"], cwd=checkout, check=True)
        if has_git:
            subprocess.run(["git", "init", "-q"], cwd=checkout, check=True)
        if name == "older":
            os.utime(checkout / "p.rs", (1, 1))
        built = subprocess.run([checkout / "scripts/cargo", "build"], env={**os.environ, "CARGO_TARGET_DIR": str(tmp_path / "target")},
                               capture_output=True, text=True, check=True)
        assert ("Compiling" in built.stderr) == (name != "second")
        assert subprocess.check_output([tmp_path / "target/debug/p"], text=True) == word
