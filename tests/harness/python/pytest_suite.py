"""Starts a suite whose tests are written for pytest."""
import os
import subprocess
import sys

from needs import need_programs
from processes import BIN, CACHE, ROOT


def run_suite(name: str, usage: str, programs: list[str]) -> None:
    """Replaces this process with pytest, which gets the options of the command line."""
    options = sys.argv[1:]
    if options[:1] in (["-h"], ["--help"]):
        print(usage.strip())
        return
    need_programs(BIN, programs)
    if "LAKE_TEST_PYTHON" not in os.environ:
        subprocess.run(["bash", "-euc", ". scripts/lib/prepare.sh"], cwd=ROOT, check=True)
    python = os.environ.get("LAKE_TEST_PYTHON", str(CACHE / "python/bin/python"))
    (folder,) = (run.parent for run in ROOT.glob(f"tests/*/{name}/run"))
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    os.execv(python, [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", str(folder), *options])
