"""Starts a suite whose tests are written for pytest."""
import os
import sys
import tempfile

from needs import need_programs, prepare_test_python
from processes import BIN, CACHE, ROOT

BROWSER_SUITES = ["console", "rights"]


def run_suite(name: str, usage: str, programs: list[str]) -> None:
    """Replaces this process with pytest, which gets the options of the command line. The first may name a file of the suite."""
    options = sys.argv[1:]
    if options[:1] in (["-h"], ["--help"]):
        print(usage.strip())
        return
    need_programs(BIN, programs)
    prepare_test_python("more-packages" if name in BROWSER_SUITES else "packages")
    python = os.environ.get("LAKE_TEST_PYTHON", str(CACHE / "python/bin/python"))
    (folder,) = (run.parent for run in ROOT.glob(f"tests/*/{name}/run"))
    tests = folder / options.pop(0) if options and options[0].startswith("test_") else folder
    os.environ.update(LAKE_BIN=str(BIN), PYTHONDONTWRITEBYTECODE="1")
    # Each pytest that starts closes the default folder to other users, and so to the PostgreSQL of a suite that runs beside it.
    if scratch := os.environ.get("LAKE_TEST_SCRATCH"):
        options.append(f"--basetemp={tempfile.mkdtemp(dir=scratch)}")
    os.execv(python, [python, "-m", "pytest", "-q", "-rfEs", "-p", "no:cacheprovider", str(tests), *options])
