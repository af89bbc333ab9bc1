"""The phases of a run: install beside the build, list, run, report. Edge."""
import argparse
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

from needs import failure_of
from processes import BIN, CACHE, OPTIMISED, ROOT, TARGET

from . import discovery
from .jobs import Program, Result, Test, plan_jobs
from .journal import Journal, identify_files, identify_run, read_durations, update_durations
from .options import parse_options
from .report import Report
from .scheduler import run_jobs
from .tiers import SUITES, unused_rules

PREPARE = ROOT / "scripts/lib/prepare"
MIRROR = TARGET.resolve() / "source"
DURATIONS = TARGET / "test-durations.json"
# As .cargo/config.toml gives it to the tests that Cargo starts.
STACK_BYTES = 32 << 20


def main() -> int:
    if suite := discovery.suite_programs().get("".join(sys.argv[1:2])):
        os.execv(suite, [str(suite), *sys.argv[2:]])
    options = parse_options(sys.argv[1:])
    # A handler for SIGINT also keeps tests from inheriting that a shell's background job ignores it.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGQUIT):
        signal.signal(number, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    report = Report()
    try:
        programs, build_id = build(options, report)
        tests = select_tests(list_tests(programs, options, report), options, report)
        if options.list:
            print("\n".join(f"{test.tier.value:<20}{test.name}" for test in tests))
        if options.list or options.build:
            return int(report.has_failures())
        run(tests, options, build_id, report)
        if identify_debug_build(programs) != build_id:
            report.fail("build", f"other sources were built in {TARGET} meanwhile: run again, or give each checkout its CARGO_TARGET_DIR")
    except subprocess.CalledProcessError as error:
        report.fail("preparation", failure_of(error))
    except KeyboardInterrupt:
        print(report.summary())
        return 130
    print(report.summary())
    return int(report.has_failures())


def build(options: argparse.Namespace, report: Report) -> tuple[list[Program], str]:
    """The test programs, and what identifies their build."""
    packages = "more-packages" if options.ci or options.all or "lake-tests" in options.crates else "packages"
    # What cannot be installed is said now, and not after the build.
    subprocess.run([PREPARE, "--check", packages], check=True)
    programs = []
    with subprocess.Popen([PREPARE, packages, "python"], stdin=subprocess.DEVNULL) as installer:
        with report.phase("build"):
            for targets in options.targets:
                built, is_complete = discovery.build_programs(targets)
                programs += built
                if not is_complete:
                    report.fail("build", "Cargo's errors are above. Only the unit tests that have compiled will run.")
        build_id = identify_debug_build(programs)
        os.environ["LAKE_FROZEN_MIRROR"] = str(MIRROR)
        if options.all and not options.list and "LAKE_BIN" not in os.environ:
            with report.phase("optimised build"):
                subprocess.run([ROOT / "scripts/build", "--optimised"], check=True)
        with report.phase("rest of the installation"):
            if installer.wait() != 0:
                report.fail("installation", "Its errors are above. Tests that need the missing packages will fail.")
    return programs, build_id


def identify_debug_build(programs: list[Program]) -> str:
    """A file of the mirror gets a new time only with new content."""
    return identify_files([*MIRROR.rglob("*"), BIN / "lake", *(pathlib.Path(program.command[0]) for program in programs)])


def list_tests(programs: list[Program], options: argparse.Namespace, report: Report) -> list[Test]:
    with report.phase("list"):
        tests = []
        for program in programs:
            try:
                tests += discovery.rust_tests(program)
            except (OSError, subprocess.CalledProcessError) as error:
                report.fail(program.name, f"it does not list its tests: {error}")
        if options.is_partial:
            return tests
        tests += [*discovery.documentation_tests(programs), *discovery.suite_tests()]
    if lost := discovery.suite_programs().keys() - {key.split()[0] for key in SUITES}:
        report.fail("tiers", f"give these suites a tier in tests/harness/runner/tiers.py: {', '.join(lost)}")
    if not report.has_failures() and (unused := unused_rules([test.name for test in tests])):
        report.fail("tiers", f"these patterns of tests/harness/runner/tiers.py match no test: {', '.join(unused)}")
    return tests


def select_tests(tests: list[Test], options: argparse.Namespace, report: Report) -> list[Test]:
    has_stale_programs = any(result.name == "build" for result in report.results)
    if unmatched := [word for word in options.words if not any(word in test.name for test in tests)]:
        report.fail("selection", f"no test has {' or '.join(map(repr, unmatched))} in its name: scripts/test --list prints all names")
    selected = []
    for test in tests:
        if options.words and not any(word in test.name for word in options.words):
            continue
        if test.tier not in options.tiers:
            report.not_run[f"in the tier of '{test.tier.value}'"].append(test)
        elif test.obstacle and not options.list:
            report.not_run[test.obstacle].append(test)
        elif has_stale_programs and not test.name.startswith("lake"):
            report.not_run["the build has failed"].append(test)
        else:
            selected.append(test)
    if not selected and not report.has_failures():
        report.fail("selection", "no test that can run here is selected: scripts/test --list prints all names")
    return selected


def run(tests: list[Test], options: argparse.Namespace, build_id: str, report: Report) -> None:
    programs = OPTIMISED if options.all and "LAKE_BIN" not in os.environ else BIN
    journal = Journal(TARGET / "test-journal.jsonl", identify_run(build_id, programs, os.environ)) if options.all else None
    report.pending = {test.name: test for test in tests}
    if journal and (earlier := [test for test in tests if test.name in journal.passed]):
        report.not_run[f"passed earlier with this build, and counted; remove {journal.path} to repeat them"] = earlier
        report.add([journal.passed[test.name] for test in earlier], "")

    def record(results: list[Result], output: str) -> None:
        report.add(results, output)
        if journal:
            for result in results:
                journal.record(result)

    jobs = plan_jobs(list(report.pending.values()), read_durations(DURATIONS))
    with report.phase("tests"), tempfile.TemporaryDirectory(prefix="lake-", ignore_cleanup_errors=True) as scratch:
        # Under root, PostgreSQL runs as another user.
        os.chmod(scratch, 0o1777)
        try:
            run_jobs(jobs, test_environment(programs, scratch), record)
        finally:
            update_durations(DURATIONS, report.results)


def test_environment(programs: pathlib.Path, scratch: str) -> dict[str, str]:
    defaults = {"RUST_BACKTRACE": "1", "RUST_MIN_STACK": str(STACK_BYTES), "LAKE_TEST_PYTHON": str(CACHE / "python/bin/python")}
    return {**defaults, **os.environ, "LAKE_BIN": str(programs), "CARGO_TARGET_DIR": str(TARGET), "TMPDIR": scratch,
            "LAKE_TEST_SCRATCH": scratch,
            # Errors that tests expect would each capture a backtrace.
            "RUST_LIB_BACKTRACE": "0"}
