"""Random histories of followed tables. After each run a table equals what PostgreSQL answers, or the run has failed with a code
whose remedy makes it equal.

A seed is one table and its step. Several share a job to save time; `--seeds 17:18` runs one alone.
"""
import collections
import contextlib
import random
import re

import psycopg
import pytest
from followed import CONNECTION, current, source, step

SEEDS = [*range(12), 460, 770, 805, 961]
SEEDS_PER_JOB = 20
CHANCE_OF_ANOTHER_RUN = 0.25
ONE_CORE = ["--total-executor-cores", 1]
COLUMNS = "id int NOT NULL, y int NOT NULL DEFAULT 0, code text NOT NULL, n int, doc text, a text, b text, mood {t}_mood, day date"
SHAPES = {
    "primary key": "CREATE TABLE {t} ({columns}, PRIMARY KEY (id), UNIQUE (code))",
    "full": "CREATE TABLE {t} ({columns}, PRIMARY KEY (id)); ALTER TABLE {t} REPLICA IDENTITY FULL",
    "no key": "CREATE TABLE {t} ({columns}); ALTER TABLE {t} REPLICA IDENTITY FULL",
    "wider key": "CREATE TABLE {t} ({columns}, PRIMARY KEY (id, y))",
    "partitions": "CREATE TABLE {t} ({columns}, PRIMARY KEY (id)) PARTITION BY RANGE (id);"
                  "CREATE TABLE {t}_low PARTITION OF {t} FOR VALUES FROM (MINVALUE) TO (6);"
                  "CREATE TABLE {t}_high PARTITION OF {t} FOR VALUES FROM (6) TO (100)",
}
STEPS = [("{t}", "id")] * 4 + [
    ("SELECT id, n, doc, a, mood FROM {t} WHERE n < 6", "id"),
    ("SELECT id, n, doc, label FROM {t} JOIN (VALUES (0, 'x'), (1, 'y')) AS d(rest, label) ON n % 3 = rest", "id"),
    ("SELECT id, n, doc, code FROM {t} WHERE n > 1", "code"),
]
INSERT = "INSERT INTO {t} (id, code, n, doc, a, b, mood) SELECT {id}, 'c{new}', {n}, {doc}, 'a{new}', 'b', enum_first(NULL::{t}_mood)"
IF_FREE = "NOT EXISTS (SELECT FROM {t} WHERE id = {id})"
CHANGES = [
    f"{INSERT} WHERE {IF_FREE}",
    "UPDATE {t} SET n = {n} WHERE id = {other}",
    "UPDATE {t} SET n = (n + {n}) % 10 WHERE id % 2 = {id} % 2",
    "UPDATE {t} SET doc = {doc} WHERE id % 3 = {id} % 3",
    "UPDATE {t} SET code = 'c{new}.' || id || '.' || y || '.' || md5(code) WHERE id = {other}",
    "UPDATE {t} SET id = {id} WHERE id = {other} AND " + IF_FREE,
    "DELETE FROM {t} WHERE id = {other}",
    "DELETE FROM {t} WHERE id = {id};" + INSERT,
]
SHARED_KEYS = {
    "no key": ["UPDATE {t} SET id = id + 1", "UPDATE {t} SET id = 11 - id",
               "INSERT INTO {t} SELECT * FROM {t} WHERE id = {id}",
               "DELETE FROM {t} WHERE ctid = (SELECT max(ctid) FROM {t} WHERE id = {id})"],
    "wider key": ["UPDATE {t} SET y = y + 1000 WHERE id = {id};" + INSERT + "; DELETE FROM {t} WHERE id = {id} AND y > 0"],
}
MIGRATIONS = [
    "ALTER TABLE {t} ADD c{new} int",
    "ALTER TABLE {t} ADD c{new} int NOT NULL DEFAULT {n}",
    "ALTER TABLE {t} DROP a; ALTER TABLE {t} ADD a text",
    "ALTER TABLE {t} RENAME a TO z; ALTER TABLE {t} RENAME b TO a; ALTER TABLE {t} RENAME z TO b",
    "ALTER TABLE {t} ADD z int; UPDATE {t} SET z = 9 - n; ALTER TABLE {t} DROP n; ALTER TABLE {t} RENAME z TO n",
    "ALTER TABLE {t} ALTER n TYPE int USING 9 - n",
    "ALTER TABLE {t} ALTER a TYPE varchar(40)",
    "ALTER TYPE {t}_mood RENAME VALUE 'new' TO 'm{new}'",
    "ALTER TYPE {t}_mood ADD VALUE 'm{new}'",
    "CREATE INDEX ON {t} (n)",
    "TRUNCATE {t}",
    "UPDATE {t} SET day = 'infinity' WHERE id <= {id}",
]
OWN_MIGRATIONS = {
    "primary key": ["ALTER TABLE {t} REPLICA IDENTITY FULL", "CLUSTER {t} USING {t}_pkey"],
    "full": ["ALTER TABLE {t} REPLICA IDENTITY DEFAULT"],
    "no key": [INSERT] * 3,
    "wider key": ["UPDATE {t} SET y = y + 1000 WHERE id = {id};" + INSERT] * 3,
    "partitions": ["TRUNCATE {t}_low", "ALTER TABLE {t} DETACH PARTITION {t}_high", "DROP TABLE {t}_low",
                   "CREATE TABLE {t}_{new} (LIKE {t} INCLUDING ALL); INSERT INTO {t}_{new} (id, code, n) VALUES ({new}00, 'c{new}', 3);"
                   "ALTER TABLE {t} ATTACH PARTITION {t}_{new} FOR VALUES FROM ({new}00) TO ({new}01)"] * 2,
}
# Each must find the fault that its code claims.
REMEDIES = {
    "source-value": "UPDATE {t} SET day = NULL WHERE day = 'infinity'",
    "merge-ambiguous": "DELETE FROM {t} a USING {t} b WHERE a.{keys} = b.{keys} AND a.code < b.code",
}
# Such as a row for a partition that is gone.
NOT_POSSIBLE = (psycopg.IntegrityError, psycopg.errors.UndefinedTable, psycopg.errors.InvalidParameterValue)


def pytest_generate_tests(metafunc):
    chosen = metafunc.config.getoption("--seeds")
    seeds = range(*map(int, chosen.split(":"))) if chosen else SEEDS
    jobs = [seeds[first:first + SEEDS_PER_JOB] for first in range(0, len(seeds), SEEDS_PER_JOB)]
    metafunc.parametrize("seeds", jobs, ids=[f"{job[0]}:{job[-1] + 1}" for job in jobs])


@pytest.fixture(scope="module")
def outcomes(request):
    counted = collections.Counter()
    yield counted
    with request.config.pluginmanager.getplugin("capturemanager").global_and_fixture_disabled():
        print("\nruns of followed tables:", "; ".join(f"{count} {outcome}" for outcome, count in counted.most_common()))


class History:
    def __init__(self, seed, database, project):
        self.random, self.database, self.project = random.Random(seed), database, project
        self.table, self.target, self.statements, self.states = f"t{seed}", f"out{seed}", [], set()
        self.shape = self.random.choice(["primary key", *SHAPES])
        self.mode = self.random.choice(["merge", "merge", "scd2"])
        rows, self.keys = self.random.choice(STEPS)
        rows = rows.format(t=self.table)
        self.query = rows if " " in rows else f"SELECT * FROM {rows}"
        self.job = source(self.table) + step(self.target, rows, self.keys, self.mode, 'evolve = "add_columns"')
        self.has_all_versions = self.shape not in SHARED_KEYS
        self.execute("CREATE TYPE {t}_mood AS ENUM ('new', 'old');" + SHAPES[self.shape].replace("{columns}", COLUMNS)
                     + "; ALTER TABLE {t} ALTER doc SET STORAGE EXTERNAL")
        for _ in range(10):
            self.execute(CHANGES[0])
        self.remember()

    def execute(self, template):
        new, pick = len(self.statements) + 1, self.random.randrange
        doc = self.random.choice(["NULL", "'short'", *[f"repeat('{new:03}', 1000)"] * 4])
        statement = template.format(t=self.table, keys=self.keys, new=new, id=pick(12), other=pick(12), n=pick(10), doc=doc)
        self.statements.append(statement)
        return self.database.execute(statement).rowcount

    def state(self):
        return self.database.execute(f"SELECT id, n, md5(doc) FROM ({self.query}) q")

    def remember(self):
        self.states.update(self.state())

    def go_on(self):
        """Some transactions, of which some have savepoints or are rolled back."""
        for _ in range(self.random.randrange(2, 14)):
            self.statements.append("BEGIN")
            with contextlib.suppress(*NOT_POSSIBLE), self.database.transaction():
                for _ in range(self.random.choice([1, 1, 2, 4])):
                    is_migration = self.random.random() < 0.04
                    choices = MIGRATIONS + OWN_MIGRATIONS[self.shape] if is_migration else CHANGES + SHARED_KEYS.get(self.shape, [])
                    self.execute(("SAVEPOINT s;" if self.random.random() < 0.1 else "") + self.random.choice(choices))
                if self.random.random() < 0.05:
                    self.statements.append("ROLLBACK")
                    raise psycopg.Rollback
            self.remember()
        self.statements.append("-- run")

    def commits(self):
        return len(list(self.project.path(self.target).glob("_delta_log/*.json")))

    def check(self):
        story = "\n".join([self.job, *self.statements])
        names = [column.name for column in self.database.execute(f"{self.query} LIMIT 0").description]
        columns = ", ".join("md5(doc)" if name == "doc" else name for name in names)
        expected = sorted(self.database.execute(f"SELECT DISTINCT {columns} FROM ({self.query}) q"), key=repr)
        assert current(self.project, self.target, columns, self.mode) == expected, story
        if self.mode == "scd2":
            versions = set(self.project.rows(self.target, "id, n, md5(doc)"))
            assert not versions - self.states, f"versions that never were\n{story}"
            assert not (self.has_all_versions and self.states - versions), f"versions are missing\n{story}"


def run(project, histories):
    """Runs the job until each table has had its turn, and returns their outcomes."""
    found, waiting = dict.fromkeys(histories, "equal"), histories
    while waiting:
        before = {history: history.commits() for history in waiting}
        result = project.submit(*ONE_CORE, "--only", ",".join(history.target for history in waiting))
        output = result.stdout + result.stderr
        for history in waiting:
            notes = " ".join(re.findall(f"source {history.table}: .*", output))
            if "is copied again" in notes and found[history] == "equal":
                found[history] = "healed"
            history.has_all_versions &= "is copied again" not in notes and "gets no version" not in notes
        if result.returncode == 0:
            break
        error = re.search(r"error\[[\w-]+/([\w-]+)\].*?table (out\d+)", output)
        assert error and error[1] in REMEDIES, output
        [failed] = [history for history in waiting if history.target == error[2]]
        assert failed.execute(REMEDIES[error[1]]) > 0, "\n".join([output, failed.job, *failed.statements])
        failed.remember()
        found[failed] = f"failed as {error[1]} and equal after its remedy"
        waiting = [history for history in waiting if history.commits() == before[history]]
    return found


def test_a_followed_table_equals_its_source_after_any_history(project, database, seeds, outcomes):
    histories = [History(seed, database, project) for seed in seeds]
    project.job(CONNECTION + "".join(history.job for history in histories))
    project.run(*ONE_CORE)
    while histories:
        for history in histories:
            history.go_on()
        for history, outcome in run(project, histories).items():
            history.check()
            outcomes[outcome] += 1
        histories = [history for history in histories if history.random.random() < CHANCE_OF_ANOTHER_RUN]
