"""Runs the examples in the documentation of Spark's functions API as SQL; scripts/test spark-functions runs it.

    python main.py LAKE-SUBMIT REPORT.json [FUNCTION…]

An example may need the answer of an earlier one. So all examples run until none asks for an answer that is not there."""
import ast
import collections
import dataclasses
import doctest
import inspect
import json
import os
import pathlib
import sys
import time
import warnings
from collections.abc import Iterator
from typing import Any

os.environ["TZ"] = "UTC"
time.tzset()
warnings.simplefilter("ignore")

from answers import Answers, Refused  # noqa: E402 (the client reads the time zone when it is loaded)
from frames import Query, Session  # noqa: E402
from printed import Checker, Table  # noqa: E402
from pyspark.sql.connect.expressions import UnresolvedNamedLambdaVariable  # noqa: E402
from pyspark.sql.functions import builtin  # noqa: E402

FLAGS = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
# How many answers an example may need one after the other.
ROUNDS = 5
OUTCOMES = ["equal", "different", "refused", "not in SQL", "nothing to compare"]


class Unanswered(Exception):
    """The answer to a query is not there yet."""


@dataclasses.dataclass
class Example:
    source: str
    outcome: str
    found: str = ""
    wanted: str = ""


class Runner(doctest.DocTestRunner):
    """Keeps the outcome of each example that prints something, or that fails."""

    def __init__(self, checker: Checker) -> None:
        super().__init__(checker, verbose=False, optionflags=FLAGS)
        self.examples: list[Example] = []

    def report_start(self, out: Any, test: Any, example: Any) -> None:
        pass

    def report_success(self, out: Any, test: Any, example: Any, got: str) -> None:
        if example.want:
            self.examples.append(Example(example.source, "equal"))

    def report_failure(self, out: Any, test: Any, example: Any, got: str) -> None:
        self.examples.append(Example(example.source, "different", got, example.want))

    def report_unexpected_exception(self, out: Any, test: Any, example: Any, exc_info: Any) -> None:
        error = exc_info[1]
        # What builds on an answer that is not there has no answer either.
        is_refused = isinstance(error, Refused) or any(example.outcome == "refused" for example in self.examples)
        outcome = "refused" if is_refused else "not in SQL"
        self.examples.append(Example(example.source, outcome, f"{type(error).__name__}: {error}", example.want))


def documentation(wanted: list[str]) -> Iterator[tuple[str, str]]:
    """Functions that are defined there, in their order, with their documentation."""
    tree = ast.parse(inspect.getsource(builtin))
    for definition in tree.body:
        if isinstance(definition, ast.FunctionDef) and not definition.name.startswith("_"):
            text = ast.get_docstring(definition) or ""
            if ">>>" in text and (not wanted or definition.name in wanted):
                yield definition.name, text


def run(name: str, text: str, answers: Answers, missing: set[Query]) -> list[Example]:
    def ask(query: Query) -> Table:
        answer = answers.known.get(query)
        if answer is None:
            missing.add(query)
            raise Unanswered
        if isinstance(answer, Refused):
            raise answer
        return answer

    # Its names of variables are numbered. The text of a query has to be the same each time.
    UnresolvedNamedLambdaVariable._nextVarNameId = 0
    session = Session(ask)
    runner = Runner(Checker(lambda: session.is_ordered))
    test = doctest.DocTestParser().get_doctest(text, {**vars(builtin), "spark": session}, name, None, 0)
    runner.run(test, out=lambda _: None)
    return runner.examples


def outcome(examples: list[Example]) -> str:
    """That of the function: the worst one."""
    found = {example.outcome for example in examples}
    worst_first = ["not in SQL", "refused", "different", "equal"]
    return next((outcome for outcome in worst_first if outcome in found), "nothing to compare")


def main() -> None:
    program, report, *wanted = sys.argv[1:]
    answers = Answers(pathlib.Path(program).absolute())
    functions = dict(documentation(wanted))
    results: dict[str, list[Example]] = {}
    for _ in range(ROUNDS):
        missing: set[Query] = set()
        results = {name: run(name, text, answers, missing) for name, text in functions.items()}
        if not missing:
            break
        print(f"{len(missing)} queries", file=sys.stderr, flush=True)
        answers.find(sorted(missing, key=lambda query: (query.time_zone, query.text)))
    outcomes = {name: outcome(examples) for name, examples in results.items()}
    document = {name: {"outcome": outcomes[name], "examples": [dataclasses.asdict(example) for example in examples]}
                for name, examples in results.items()}
    pathlib.Path(report).write_text(json.dumps(document, indent=1))
    for kind in OUTCOMES[1:]:
        for name, examples in results.items():
            if outcomes[name] == kind:
                reason = next((example.found for example in examples if example.outcome == kind), "")
                print(f"{kind:18} {name:28} {' '.join(reason.split())[:120] if kind != 'different' else ''}".rstrip())
    counts = collections.Counter(outcomes.values())
    print(f"{len(outcomes)} functions: {', '.join(f'{counts[kind]} {kind}' for kind in OUTCOMES)}")
    counts = collections.Counter(example.outcome for examples in results.values() for example in examples)
    print(f"{counts.total()} examples: {', '.join(f'{counts[kind]} {kind}' for kind in OUTCOMES[:4])}")


if __name__ == "__main__":
    main()
