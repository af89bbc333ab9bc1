"""Runs the examples of one module of Spark's Python client; scripts/test spark-doctests runs it.

    python main.py sc://ADDRESS MODULE OUTCOMES.json [ENTRY]

Nothing is copied: the examples are read from the installed package, with the names that Spark's own tests give them."""
import doctest
import importlib
import json
import os
import pathlib
import signal
import sys
import time
import warnings
from typing import Any

from pyspark.sql import SparkSession

# What Spark's own tests run. Each has the documentation of the classes that users see.
MODULES = {
    "functions": "pyspark.sql.connect.functions.builtin",
    "dataframe": "pyspark.sql.dataframe",
    "column": "pyspark.sql.column",
    "catalog": "pyspark.sql.connect.catalog",
}
FLAGS = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE | doctest.IGNORE_EXCEPTION_DETAIL
# Seconds that one entry may take. Some wait for streams, which never come.
LONGEST = 60


class TooLong(BaseException):
    """No example may catch it."""


def main(address: str, module: str, outcomes: pathlib.Path, only: str | None = None) -> None:
    time.tzset()
    warnings.simplefilter("ignore")
    signal.signal(signal.SIGALRM, too_long)
    package = importlib.import_module(MODULES[module])
    names: dict[str, Any] = {**vars(package), "spark": SparkSession.builder.remote(address).getOrCreate()}
    found: dict[str, str] = {}
    for entry in entries(package):
        name = entry.name.removeprefix(f"{MODULES[module]}.")
        if only in (None, name, name.rpartition(".")[2]):
            # Examples change the names that they see.
            entry.globs = names.copy()
            # They expect the session in the zone of the client, and some of them change it.
            names["spark"].conf.set("spark.sql.session.timeZone", os.environ.get("TZ", "UTC"))
            found[name] = outcome(entry)
            if only:
                print(f"{name}: {found[name] or 'passes'}")
    outcomes.write_text(json.dumps(found))


def entries(package: Any) -> list[doctest.DocTest]:
    """The entries of the documentation that have examples which are run."""
    found = doctest.DocTestFinder().find(package)
    return [entry for entry in found if any(not example.options.get(doctest.SKIP) for example in entry.examples)]


def outcome(entry: doctest.DocTest) -> str:
    """What went wrong with the examples of an entry; nothing when all are as they should be."""
    said: list[str] = []
    runner = doctest.DocTestRunner(verbose=False, optionflags=FLAGS)
    signal.alarm(LONGEST)
    try:
        runner.run(entry, out=said.append, clear_globs=True)
    except TooLong:
        said.append(f"took longer than {LONGEST} s")
    except Exception as error:
        said.append(f"{type(error).__name__}: {error}")
    finally:
        signal.alarm(0)
    return "".join(said)


def too_long(*_: Any) -> None:
    # The runner goes on with the next example, which may not end either.
    signal.alarm(LONGEST)
    raise TooLong


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]), *sys.argv[4:])
    # After these examples the client can wait for ever while Python ends.
    sys.stdout.flush()
    os._exit(0)
