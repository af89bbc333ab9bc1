"""Plays the queries that are kept outside the project, and compares the numbers of right answers with recorded ones."""
import ast
import csv
import dataclasses
import hashlib
import os
import pathlib
import sys
import tarfile
import tempfile

from needs import python_with
from processes import CACHE, run

COUNTS = pathlib.Path(__file__).resolve().parent / "counts.tsv"
REGRESS = CACHE / "postgres-regress"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
BI_ZONES = ["UTC", "Europe/Vienna"]
# What is counted, with the players' classes of answers that count for it.
MEASURES = {"equal": ["equal"], "equal values": ["equal", "other type"], "both fail": ["both fail"]}

# The measures, by corpus and by the group or file in it.
Counts = dict[tuple[str, str], list[int]]


@dataclasses.dataclass
class Player:
    scripts: pathlib.Path
    postgres_url: str
    lake_url: str
    prints_details: bool

    def play_bi(self) -> Counts:
        counts: Counts = {}
        for zone in BI_ZONES:
            counts |= self.count(f"bi {zone}", self.output(sys.executable, "run_bi.py", zone))
        return counts

    def play_regress(self) -> Counts:
        return self.count("regress", self.output(sys.executable, "run_regress.py", "replay", self.regress_cases()))

    def regress_cases(self) -> pathlib.Path:
        """The queries with PostgreSQL's answers. They are recorded once for each version of the files and of the player."""
        files = [*sorted(regress_folder().glob("*.sql")), self.scripts / "run_regress.py", self.scripts / "compare.py"]
        cases = REGRESS / f"cases-{hashlib.sha256(b''.join(file.read_bytes() for file in files)).hexdigest()[:16]}.json"
        if not cases.exists():
            python = REGRESS / "python/bin/python"
            python_with(python, ["pglast", "psycopg"], ["pglast", "psycopg[binary]==3.3.11"])
            partial = cases.with_suffix(f".{os.getpid()}")
            print(self.output(python, "run_regress.py", "record", regress_folder(), partial)[-1], flush=True)
            partial.rename(cases)
        return cases

    def output(self, python: object, script: str, *arguments: object) -> list[str]:
        environment = {**os.environ, "POSTGRES_DSN": self.postgres_url, "LAKE_DSN": self.lake_url}
        return run([python, "-B", self.scripts / script, *arguments], env=environment, capture_output=True).stdout.splitlines()

    def count(self, corpus: str, lines: list[str]) -> Counts:
        """Prints the score. A player writes `# GROUP [TOTAL] {CLASS: NUMBER, …}` for each group, and the score last."""
        print(*(lines if self.prints_details else lines[-1:]), sep="\n", flush=True)
        counts: Counts = {}
        for line in (line for line in lines if line.startswith("# ")):
            head, brace, rest = line.removeprefix("# ").partition("{")
            classes = ast.literal_eval(brace + rest)
            group = head.strip().removesuffix(f" {sum(classes.values())}")
            counts[corpus, group] = [sum(classes.get(name, 0) for name in names) for names in MEASURES.values()]
        if not counts:
            sys.exit(f"the player of {corpus} has printed no counts")
        return counts


def regress_folder() -> pathlib.Path:
    return pathlib.Path(os.environ.get("LAKE_POSTGRES_REGRESS", REGRESS / "sql"))


def fetch_regress() -> None:
    """Gets the files unless the cache has them. The host's own lists of packages stay as they are."""
    if (REGRESS / "sql").is_dir():
        return
    REGRESS.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=REGRESS) as name:
        folder = pathlib.Path(name)
        for inner in ("lists/partial", "parts", "sql"):
            (folder / inner).mkdir(parents=True)
        mirrors = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian"]
        mirror = run(mirrors, capture_output=True).stdout.partition("\n")[0] or sys.exit("apt knows no mirror of Debian: run apt-get update")
        (folder / "sources.list").write_text(f"deb-src [signed-by={KEYRING}] {mirror} bookworm main\n")
        places = {"Etc::SourceList": "sources.list", "Etc::SourceParts": "parts", "State::Lists": "lists", "Cache": "."}
        apt = ["apt-get", *(f"-oDir::{key}={folder / place}" for key, place in places.items())]
        run([*apt, "update"], capture_output=True)
        run([*apt, "source", "--download-only", "postgresql-15"], cwd=folder, capture_output=True)
        with tarfile.open(next(folder.glob("*.orig.tar.bz2"))) as archive:
            for member in archive:
                path = pathlib.PurePath(member.name)
                if member.isfile() and path.match("src/test/regress/sql/*.sql") and (content := archive.extractfile(member)):
                    (folder / "sql" / path.name).write_bytes(content.read())
        (folder / "sql").rename(REGRESS / "sql")


def recorded() -> Counts:
    with COUNTS.open(newline="") as file:
        return {(row["corpus"], row["group"]): [int(row[measure]) for measure in MEASURES] for row in csv.DictReader(file, delimiter="\t")}


def record(counts: Counts) -> None:
    """Keeps the counts of the corpora that were not played."""
    played = {corpus for corpus, _ in counts}
    kept = {key: numbers for key, numbers in recorded().items() if key[0] not in played}
    rows = [[*key, *numbers] for key, numbers in sorted((kept | counts).items())]
    with COUNTS.open("w", newline="") as file:
        csv.writer(file, delimiter="\t", lineterminator="\n").writerows([["corpus", "group", *MEASURES], *rows])


def losses(counts: Counts) -> list[str]:
    played = {corpus for corpus, _ in counts}
    return [f"{corpus}, {group}: {found} {measure}, and {least} are recorded"
            for (corpus, group), numbers in recorded().items() if corpus in played
            for measure, least, found in zip(MEASURES, numbers, counts.get((corpus, group), [0] * len(MEASURES))) if found < least]
