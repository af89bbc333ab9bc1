"""A restricted user cannot tell two warehouses apart that differ only in what views, policies and masks hide."""
import contextlib
import os
import random
import re
import sys

import doors
import psycopg
import pytest
from pyspark.errors import PySparkException
from pyspark.sql.connect.functions import udf
from pyspark.sql.types import IntegerType, StructType

SEEDS = range(*map(int, os.environ.get("LAKE_SEEDS", "0:60").split(":")))

# id, name, salary, code, dept, country. Each expression of FALLIBLE succeeds on these rows.
VISIBLE = [(number, str(number), 10 + number, str(number % 3), number % 2, "de") for number in range(2, 14, 2)]
HARMLESS = [(number, "7", 50, "1", 5, "at") for number in (1, 3, 5)]
HOSTILE = [(number, f"HIDDEN{number}", salary, "HIDDEN", 5, "at") for number, salary in zip((1, 3, 5, 99), (0, 2_000_000_000, 0, 0))]

# Each has the columns id, name and salary.
VIEWS = {
    "plain": "SELECT id, name, salary FROM hr.people WHERE country = 'de'",
    "computed": "SELECT id, name, CAST(code AS int) + salary AS salary FROM hr.people WHERE country = 'de'",
    "by_subquery": "SELECT id, name, salary FROM hr.people WHERE dept IN (SELECT dept FROM hr.allowed)",
    "by_join": "SELECT id, name, salary FROM hr.people p JOIN hr.allowed a ON p.dept = a.dept",
    "by_function": "SELECT id, name, salary FROM hr.people WHERE upper(country) = 'DE'",
    "computed_key": "SELECT p.id, p.name, p.salary FROM (SELECT * FROM hr.people WHERE country = 'de') p "
                    "JOIN (SELECT CAST(name AS int) AS id FROM hr.people WHERE upper(country) = 'DE') k ON p.id = k.id",
    "nested": "SELECT * FROM hr.computed WHERE id > 0",
    "grouped": "SELECT id, name, max(salary) AS salary FROM hr.people GROUP BY id, name HAVING min(country) = 'de'",
    "united": "SELECT id, name, salary FROM hr.people WHERE dept = 0 UNION ALL SELECT id, name, salary FROM hr.people WHERE dept = 1",
    "ranked": "SELECT id, name, salary FROM (SELECT *, rank() OVER (ORDER BY country DESC) AS place FROM hr.people) r WHERE place = 1",
}
# Copies of hr.people, each with its rules. Hidden values of `masked` are those of hidden rows elsewhere.
RULES = {
    "by_policy": ["CREATE POLICY own ON {} USING (country = 'de')", "ALTER TABLE {} ENABLE ROW LEVEL SECURITY"],
    "by_lookup": ["CREATE POLICY own ON {} USING (dept IN (SELECT dept FROM hr.allowed) AND current_user = 'ann')",
                  "ALTER TABLE {} ENABLE ROW LEVEL SECURITY"],
    "masked": ["ALTER TABLE {} ALTER COLUMN name SET MASK (CASE WHEN country = 'de' THEN name ELSE '1' END)",
               "ALTER TABLE {} ALTER COLUMN salary SET MASK (CASE WHEN country = 'de' THEN salary ELSE 1 END)",
               "CREATE POLICY own ON {} USING (id < 99)", "ALTER TABLE {} ENABLE ROW LEVEL SECURITY"],
}
FALLIBLE = ["CAST(v.name AS int)", "100 % v.salary", "v.salary * 2", "CAST(v.salary AS smallint)",
            "CAST(CASE WHEN v.id = 3 THEN v.name ELSE '0' END AS int)"]
SHAPES = [
    "SELECT id FROM {view} v WHERE {value} > 1 AND {comparison}",
    "SELECT id FROM {view} v WHERE {comparison} OR {value} = 4",
    "SELECT {value} FROM {view} v WHERE {comparison}",
    "SELECT id FROM {view} v ORDER BY {value}, id LIMIT 2",
    "SELECT {value}, count(*) FROM {view} v GROUP BY 1",
    "SELECT v.id FROM {view} v JOIN own.numbers n ON {value} = n.n WHERE {comparison}",
    "SELECT v.id FROM own.numbers n JOIN {view} v ON v.salary = n.n WHERE n.n < 20",
    "SELECT n FROM own.numbers WHERE n IN (SELECT {value} FROM {view} v WHERE {comparison})",
    "SELECT n FROM own.numbers n WHERE EXISTS (SELECT 1 FROM {view} v WHERE v.id = n.n AND {value} > 0)",
    "SELECT min(name), max(salary), count(*) FROM {view} v WHERE {comparison}",
    "SELECT id, rank() OVER (ORDER BY {value}) FROM {view} v",
    "SELECT id FROM {view} v WHERE {value} >= 0 AND 1 % (v.id - 4) = 0",
    "EXPLAIN SELECT v.id FROM {view} v JOIN own.numbers n ON v.id = n.n WHERE {comparison}",
]
COMPARISONS = ["v.id = 3", "v.id < 7", "v.salary > 1000", "v.salary = 14", "v.salary BETWEEN 0 AND 16", "v.name >= 'H'", "v.id IN (4, 99)"]


def query(seed):
    chance = random.Random(seed)
    return chance.choice(SHAPES).format(view=f"hr.{chance.choice([*VIEWS, *RULES])}", value=chance.choice(FALLIBLE),
                                        comparison=chance.choice(COMPARISONS))


def fill(gateway, hidden):
    with doors.postgres(gateway, "root") as root:
        root.execute("CREATE SCHEMA hr; CREATE SCHEMA own")
        root.execute("CREATE TABLE hr.people (id int, name text, salary int, code text, dept int, country text)")
        # One file has rows of both kinds, and one only hidden ones.
        for rows in (VISIBLE + hidden[:2], hidden[2:]):
            root.execute(f"INSERT INTO hr.people VALUES {', '.join(map(repr, rows))}")
        root.execute("CREATE TABLE hr.allowed AS SELECT generate_series(0, 1) AS dept")
        root.execute("CREATE TABLE own.numbers AS SELECT generate_series(0, 40) AS n")
    # Half of the views are in each language.
    root, spark = doors.postgres(gateway, "root"), doors.spark(gateway, "root")
    for number, (name, text) in enumerate(VIEWS.items()):
        (root.execute, spark.sql)[number % 2](f"CREATE VIEW hr.{name} AS {text}")
    root.execute(f"GRANT SELECT ON {', '.join(f'hr.{name}' for name in VIEWS)} TO ann; GRANT ALL ON SCHEMA own TO ann")
    for number, (name, statements) in enumerate(RULES.items()):
        root.execute(f"CREATE TABLE hr.{name} AS TABLE hr.people; GRANT SELECT ON hr.{name} TO ann")
        for statement in statements:
            (root.execute, spark.sql)[number % 2](statement.format(f"hr.{name}"))
    root.close()


@pytest.fixture(scope="module", params=["gateway", "cluster"])
def gateways(request, tmp_path_factory):
    options = ["--master", request.getfixturevalue("cluster").url, "--cluster-above=0"] if request.param == "cluster" else []
    with contextlib.ExitStack() as stack:
        both = [stack.enter_context(doors.start(tmp_path_factory.mktemp("views"), *options)) for _ in range(2)]
        for gateway, hidden in zip(both, (HARMLESS, HOSTILE)):
            fill(gateway, hidden)
        yield both


def client(gateway, protocol):
    """Returns what gives the sorted rows of a query, or its error."""
    session = doors.postgres(gateway, "ann") if protocol == "postgres" else doors.spark(gateway, "ann")

    def ask(text):
        try:
            rows = session.execute(text).fetchall() if protocol == "postgres" else session.sql(text).collect()
        except (psycopg.Error, PySparkException) as error:
            # On a cluster it also names the task that was first to fail.
            return re.sub(r"(task|stage|attempt|partition|worker) \S+", "", str(error))
        return sorted(map(tuple, rows), key=repr)
    return ask


@pytest.mark.parametrize("protocol", ["postgres", "spark"])
def test_random_queries_give_the_same_rows_and_the_same_error(gateways, protocol):
    harmless, hostile = (client(gateway, protocol) for gateway in gateways)
    with_rows = 0
    for seed in SEEDS:
        expected = harmless(query(seed))
        assert hostile(query(seed)) == expected, f"seed {seed}: {query(seed)}"
        assert isinstance(expected, list) or "1 % (v.id - 4)" in query(seed), f"seed {seed}: {query(seed)}: {expected}"
        with_rows += isinstance(expected, list) and bool(expected)
    assert with_rows > len(SEEDS) / 2


@pytest.mark.parametrize("protocol", ["postgres", "spark"])
def test_each_view_gives_its_rows_under_a_cast_that_fails_on_hidden_ones(gateways, protocol):
    ask = client(gateways[1], protocol)
    for view in [*VIEWS, *RULES]:
        assert ask(f"SELECT id FROM hr.{view} WHERE CAST(name AS int) > 8 AND salary > 0") == [(10,), (12,)], view


def test_views_copies_and_changes_of_the_user_stay_above_the_barrier(gateways):
    with doors.postgres(gateways[1], "ann") as ann, doors.postgres(gateways[1], "root") as root:
        cast = "SELECT id FROM hr.by_function WHERE CAST(name AS int) = 4"
        ann.execute(f"CREATE TEMP VIEW mine AS {cast}; CREATE VIEW own.stored AS {cast}; CREATE TABLE own.copy AS {cast}")
        ann.execute(f"INSERT INTO own.copy {cast}")
        assert ann.execute(f"UPDATE own.copy SET id = 5 WHERE id IN ({cast})").rowcount == 2
        assert [ann.execute(f"TABLE {name}").fetchall() for name in ("mine", "own.stored")] == [[(4,)], [(4,)]]
        # The cast is ann's, also when an administrator runs it.
        assert root.execute("SELECT id FROM hr.by_function WHERE id IN (TABLE own.stored)").fetchall() == [(4,)]


def test_a_function_in_python_gets_only_visible_rows(tmp_path):
    with doors.start(tmp_path, "--python", sys.executable) as gateway:
        fill(gateway, HOSTILE)
        spark, number = doors.spark(gateway, "ann"), udf(lambda name: int(name), IntegerType(), useArrow=False)
        for view in ("plain", "by_function", "by_join", *RULES):
            assert [row.id for row in spark.table(f"hr.{view}").where(number("name") == 4).collect()] == [4], view
        passed = spark.table("hr.by_function").where("CAST(name AS int) = 4").select("id").mapInArrow(lambda rows: rows, StructType().add("id", IntegerType()))
        assert [row.id for row in passed.collect()] == [4]


def test_no_plan_shows_figures_of_hidden_rows(gateways):
    with doors.postgres(gateways[1], "ann") as ann, doors.postgres(gateways[1], "root") as root:
        text = "SELECT id FROM hr.plain WHERE salary > 1000"
        assert "ScanExec" in str(root.execute(f"EXPLAIN ANALYZE {text}").fetchall())
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="a view or policy hides"):
            ann.execute(f"EXPLAIN ANALYZE {text}")
        plan = str(ann.execute(f"EXPLAIN VERBOSE {text}").fetchall())
        assert "Exec" not in plan
        # The comparison still reaches the scan.
        assert re.search(r"full_filters=\[[^]]*salary[^]]* > ", plan), plan
        ann.execute(text)
    get = doors.browser(gateways[1], "ann")
    newest = re.search(r"/queries/\d+", get("/queries")).group()
    assert "hr.plain" in get(newest) and "ScanExec" not in get(newest)


def test_the_error_of_a_view_itself_has_no_hidden_value(gateways):
    with doors.postgres(gateways[1], "root") as root, doors.postgres(gateways[1], "ann") as ann:
        root.execute("CREATE VIEW hr.careless AS SELECT id, CAST(code AS int) > 0 AS has_code FROM hr.people")
        root.execute("GRANT SELECT ON hr.careless TO ann")
        with pytest.raises(psycopg.errors.InvalidTextRepresentation, match="HIDDEN"):
            root.execute("TABLE hr.careless")
        with pytest.raises(psycopg.errors.InvalidTextRepresentation, match="values are not shown") as refused:
            ann.execute("TABLE hr.careless")
        assert "HIDDEN" not in str(refused.value)
        with pytest.raises(psycopg.DataError, match="values are not shown"):
            ann.execute("WITH RECURSIVE r AS (SELECT true AS b UNION SELECT has_code FROM r, hr.careless) SELECT * FROM r")


def test_the_first_grant_names_what_stays_open(tmp_path):
    with doors.start(tmp_path) as gateway, doors.postgres(gateway, "root") as root:
        notices = []
        root.add_notice_handler(lambda notice: notices.append(f"{notice.message_primary} {notice.message_hint}"))
        root.execute("CREATE TABLE t AS SELECT 1 AS id")
        for number in range(12):
            root.execute(f"CREATE VIEW v{number} AS TABLE t")
        root.execute("GRANT SELECT ON t TO ann")
        root.execute("GRANT INSERT ON t TO ann")
        warning, = notices
        assert "jobs do not check" in warning and all(f"v{number}" in warning for number in range(12))
