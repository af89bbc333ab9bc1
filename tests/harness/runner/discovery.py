"""Builds the test programs, and lists their tests and those of the suites. Edge."""
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Iterator

import needs
from processes import ROOT

from .jobs import Program, Test
from .tiers import SUITES, Suite, Tier, tier_of

CARGO = str(ROOT / "scripts/cargo")
RUST_TIMEOUT_SECONDS = 600
SUITE_TIMEOUT_SECONDS = {Tier.QUICK: 600, Tier.CI: 1800, Tier.RELEASE: 4 * 3600}


def build_programs(selection: list[str]) -> tuple[list[Program], bool]:
    """The test programs of these options of Cargo that compile, and whether everything did."""
    built = subprocess.run([CARGO, "build", "--keep-going", "--message-format=json-render-diagnostics", *selection],
                           stdout=subprocess.PIPE, text=True)
    programs = []
    for artifact in map(json.loads, built.stdout.splitlines()):
        if artifact.get("executable") and artifact["profile"]["test"]:
            name = artifact["target"]["name"].replace("_", "-")
            # Tests read and write the checkout, not the mirror of scripts/cargo.
            folder = (ROOT / artifact["manifest_path"].rpartition("/source/")[2]).parent
            # Each test of `it` and `sql` starts daemons and waits for them, so it is scheduled alone.
            programs.append(Program(name, (artifact["executable"],), folder, RUST_TIMEOUT_SECONDS, is_libtest=True,
                                    is_batched=name not in ("it", "sql")))
    return sorted(programs, key=lambda program: program.name), built.returncode == 0


def rust_tests(program: Program) -> list[Test]:
    def listed(*options: str) -> list[str]:
        output = subprocess.check_output([*program.command, "--list", *options], cwd=program.folder, text=True)
        return re.findall(r"^(.+): test$", output, re.MULTILINE)

    ignored = listed("--ignored")
    return [Test(program, name, tier_of(f"{program.name}::{name}", Tier.QUICK), "marked #[ignore]" if name in ignored else "")
            for name in listed()]


def documentation_tests(programs: list[Program]) -> Iterator[Test]:
    """Rustdoc reads a whole crate to find that it has no example, so it gets only those with a fence that is not for text."""
    for crate in programs:
        fences = (re.findall(r"^ *//[/!] *```(\w*)", file.read_text(), re.MULTILINE) for file in crate.folder.glob("src/**/*.rs"))
        if any(language != "text" for found in fences for language in found[::2]):
            command = (CARGO, "test", "--doc", "--package", crate.name)
            yield Test(Program(f"{crate.name}::documentation", command, ROOT, RUST_TIMEOUT_SECONDS), "", Tier.CI)


def suite_programs() -> dict[str, pathlib.Path]:
    return {run.parent.name: run for run in sorted(ROOT.glob("tests/*/*/run"))}


def suite_tests() -> Iterator[Test]:
    programs = suite_programs()
    for key, suite in SUITES.items():
        name, *options = key.split()
        command = (str(programs[name]), *options, *map(os.path.expandvars, suite.options))
        program = Program(key, command, ROOT, SUITE_TIMEOUT_SECONDS[suite.tier], is_exclusive=suite.is_exclusive)
        files = sorted(file.name for file in programs[name].parent.glob("test_*.py")) if suite.is_split else [""]
        obstacle = find_obstacle(suite)
        yield from (Test(program, file, tier_of(f"{key}::{file}", suite.tier), obstacle) for file in files)


def find_obstacle(suite: Suite) -> str:
    missing = [f"needs {name} ({needs.INSTALLED_BY[name]})" for name in suite.needs if not needs.is_there(name)]
    missing += [f"needs a folder in {option[1:]}" for option in suite.options if option[0] == "$" and option[1:] not in os.environ]
    return "; ".join(missing)
