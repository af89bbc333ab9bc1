"""The command line of scripts/test. Edge."""
import argparse
import pathlib
import textwrap

from processes import ROOT

from .tiers import RULES, SUITES, Tier

USAGE = """scripts/test [--ci | --all] [--list | --build]
       scripts/test [-p CRATE] [-k] WORD...    the tests of any tier with one of these words in their names
       scripts/test sql [FILE | WORD]...       .slt files; builds only lake and their runner
       scripts/test SUITE [OPTION]...          one suite, with the programs as they are; each has --help"""
CONTENTS = {
    Tier.QUICK: "For everybody. All unit tests and .slt files that no other tier names, and of jobs, programs and faults on a cluster:",
    Tier.CI: "For each change: .ci/run runs it after the lints and the first tier. The examples in Rust's documentation, and:",
    Tier.RELEASE: "Before a release. It runs both tiers above, too, with optimised programs. After an interruption or a failure it "
                  "resumes, as long as sources and programs are unchanged.",
}


def parse_options(arguments: list[str]) -> argparse.Namespace:
    """Adds `tiers`, `targets` (options of Cargo), and `is_partial`: whether only some test programs are built."""
    parser = argparse.ArgumentParser("scripts/test", USAGE, epilog=describe_tiers(), allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--ci", action="store_true", help="only the second tier")
    tier.add_argument("--all", action="store_true", help="all tiers, with optimised programs, or those in the folder LAKE_BIN")
    parser.add_argument("--list", action="store_true", help="print each test with its tier, and run none")
    parser.add_argument("--build", action="store_true", help="install and build, and run nothing")
    parser.add_argument("-p", dest="crates", action="append", default=[], metavar="CRATE", help="build and test only this crate")
    parser.add_argument("-k", dest="keywords", action="append", default=[], metavar="WORD", help="a word that also names a suite")
    parser.add_argument("words", nargs="*", help=argparse.SUPPRESS)
    is_sql = arguments[:1] == ["sql"]
    options = parser.parse_intermixed_args(arguments[is_sql:])
    if is_sql and options.crates:
        parser.error("sql runs .slt files and takes no -p: for the tests of a crate, write -p CRATE -k sql")
    options.words = [slt_name(word) for word in options.words + options.keywords]
    options.is_partial = is_sql or bool(options.crates)
    has_all_tiers = options.all or options.list or options.words or options.is_partial
    options.tiers = [Tier.CI] if options.ci else list(Tier) if has_all_tiers else [Tier.QUICK]
    if is_sql:
        options.targets = [["-p", "lake", "-p", "lake-tests", "--bins", "--test", "sql"]]
    elif options.crates:
        # Integration tests start the programs, and Cargo does not know that.
        options.targets = [["-p", "lake"]] if "lake-tests" in options.crates else []
        options.targets.append([*(f"--package={crate}" for crate in options.crates), "--tests"])
    else:
        options.targets = [["--workspace", "--bins", "--tests"]]
    return options


def slt_name(word: str) -> str:
    """What the tests of a file or folder of tests/sql begin with. Any other word stays."""
    path = pathlib.Path(word).resolve()
    if path.exists() and path.is_relative_to(ROOT / "tests/sql"):
        return "sql::" + "/".join(path.relative_to(ROOT / "tests/sql").parts)
    return word


def describe_tiers() -> str:
    lines = ["Each test is in one tier. `it` is tests/integration, and --list shows the tier where patterns overlap."]
    for tier in Tier:
        suites = ", ".join(name for name, suite in SUITES.items() if suite.tier == tier)
        parts = [CONTENTS[tier], *(f"  {pattern}" for pattern, its in RULES if its == tier), *([f"Suites: {suites}"] if suites else [])]
        lines += ["", tier.value]
        lines += [textwrap.fill(part, 120, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False) for part in parts]
    return "\n".join(lines)
