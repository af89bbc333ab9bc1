"""A program sees and writes the same on Lake as on Apache Spark with MySQL's driver."""
import json
import pathlib
import subprocess

from servers.mysql import install_driver
from servers.spark import RELEASES, spark_environment

OBSERVE = pathlib.Path(__file__).with_name("observe.py")
ZERO, ZERO_TIME = "'0000-00-00'", "'0000-00-00 00:00:00'"
VALUES = {
    "tinyint": ["-128"], "tinyint(1)": ["0", "2", "-1", "NULL"], "tinyint(1) unsigned": ["200"], "tinyint unsigned": ["255"],
    "smallint": ["-3"], "smallint unsigned": ["65535"], "mediumint": ["1"], "mediumint unsigned": ["16777215"], "int": ["1"],
    "int unsigned": ["4294967295"], "int(5) zerofill": ["12"], "bigint": ["-9223372036854775808"],
    "bigint unsigned": ["18446744073709551615"], "float": ["1.2345678"], "float unsigned": ["1.2345678"], "double": ["0.1", "-1e300"],
    "decimal(10,2)": ["-0.5"], "decimal(10,2) unsigned": ["1.5"], "decimal(5,0)": ["1"], "decimal(65,30)": ["1.0005"],
    "decimal(50,2)": ["1.5", "1e40"], "bit(1)": ["1", "0"], "bit(10)": ["513"], "bit(64)": ["18446744073709551615"], "year": ["2024", "0"],
    "date": ["'2024-02-29'", "'1000-01-01'", ZERO, "'2024-00-10'"],
    "datetime(6)": ["'2024-07-01 01:02:03.5'", "'2024-03-31 02:30:00'", "'2024-10-27 02:30:00'", ZERO_TIME],
    "timestamp(3) null": ["'2024-01-01 00:00:00.123'"], "time(6)": ["'12:01:02.123456'", "'100:00:00'", "'-01:00:00'"],
    "char(5)": ["'é '", "NULL"], "char(3) character set latin1": ["'é'"], "varchar(5) character set latin1": ["'é€'"], "text": ["'😀'", "''"],
    "varchar(5) character set gbk": ["'中'"], "binary(3)": ["'a'"], "blob": ["x'00ff'"], "varchar(5) collate utf8mb4_bin": ["'a'"],
    "enum('a','long')": ["'a'"], "set('a','b')": ["'a'"], "json": ["""'{"a":1}'"""], "point": ["point(1, 2)"],
}
PARAMETERS = {"date": ["zeroDateTimeBehavior=convertToNull", "zeroDateTimeBehavior=ROUND"], "tinyint(1)": ["tinyInt1isBit=false"],
              "datetime(6)": ["zeroDateTimeBehavior=CONVERT_TO_NULL&serverTimezone=UTC"], "year": ["yearIsDateType=false"],
              "time(6)": ["connectionTimeZone=GMT%2B8"], "int": ["useSSL=false&allowPublicKeyRetrieval=true&characterEncoding=UTF-8"]}
FILTERS = ["name = 'ann'", "name <> 'ann'", "name > 'B'", "name IN ('ANN', 'x')", "name NOT IN ('ANN', 'x', 'y', 'z')", "name LIKE 'a%'",
           "name LIKE '%N'", "name NOT LIKE '%O%'", "name LIKE 'a_n'", "startswith(name, 'A')", "endswith(name, 'B')", "contains(name, '%')",
           "contains(name, 'N')", "name <=> 'ANN'", "upper(name) = 'ann'", "name = 'ANN' OR id = 5", "name = 'BOB' OR at > '2024-06-01'",
           "code = 'a'", "code IN ('a', 'B')", "name IS NULL", "NOT (name = 'ann' AND id > 1)", "price >= 1.5", "id BETWEEN 2 AND 3",
           "at = '2024-07-01 12:00:00'", r"name LIKE 'it\'s%'", "code > 'A'", "code LIKE '%a'", "code <> 'a  '", "name = 'änn'"]
TABLES = r"""
    CREATE TABLE people (id int, name varchar(9), code char(3), at datetime, price decimal(5,2));
    INSERT INTO people VALUES (1, 'ann', 'a', '2024-07-01 12:00:00', 1.5), (2, 'Ann', 'A', NULL, 1.49), (3, 'ann ', 'b', NULL, NULL),
        (4, 'bob', 'b', '2024-01-01', 2), (5, NULL, NULL, NULL, 0), (NULL, 'it''s \\', 'c', NULL, 0), (7, '5%', 'c', NULL, 0);
    CREATE TABLE times (a datetime(3), b timestamp NULL, c time); INSERT INTO times VALUES ('2024-07-01 12:00:00.5', '2024-07-01', '01:02:03');
    CREATE TABLE spark_counted (id int AUTO_INCREMENT PRIMARY KEY, name varchar(3)); CREATE TABLE lake_counted LIKE spark_counted;
"""
EXPRESSIONS = "(SELECT 1 a, 'x' b, sum(id) c, avg(id) d, count(*) e, 1 = 1 f, 1.50 g, max(at) h FROM people) q"


def test_the_same_is_read_and_written(request, db, project):
    major, statements = request.config.getoption("--spark"), ["SET sql_mode = '';", TABLES]
    cases = [(condition, "people", "", condition) for condition in FILTERS] + [("expressions", EXPRESSIONS, "", "true")]
    for number, (kind, values) in enumerate(VALUES.items()):
        statements.append(f"CREATE TABLE t{number} (id int, c {kind});")
        for row, value in enumerate(values):
            statements.append(f"INSERT INTO t{number} VALUES ({row}, {value});")
            cases += [(f"{kind} {value} {given}", f"t{number}", f"?{given}", f"id = {row}") for given in ["", *PARAMETERS.get(kind, [])]]
    db.sql("".join(statements))
    python = RELEASES[major].python()
    project.environment |= {"TZ": "Europe/Berlin", "PYSPARK_PYTHON": str(python)}
    environment = project.environment | spark_environment(major, [install_driver()])
    runs = {"spark": subprocess.run([python, OBSERVE, db.jdbc_url, "spark", json.dumps(cases)], env=environment, cwd=project.folder,
                                    capture_output=True, text=True),
            "lake": project.lake("submit", OBSERVE, db.jdbc_url, "lake", json.dumps(cases))}
    seen = {}
    for engine, done in runs.items():
        assert done.returncode == 0, done.stderr
        seen[engine] = json.loads(done.stdout.splitlines()[-1])
        for table in ["all", "zoned", "typed", "counted"]:
            seen[engine][f"columns of {table}"] = db.sql(f"SHOW COLUMNS FROM {engine}_{table}")
            stored = "id, name" if table == "counted" else "a + 0, b, c, d, e, f, g, h, i, hex(j), k, l, `m n`"
            seen[engine][f"rows of {table}"] = sorted(db.sql(f"SELECT {stored} FROM {engine}_{table}"))
    assert list(seen["spark"].values()).count("error") < len(cases) / 5, runs["spark"].stderr
    differences = [f"{name}: {value} in Spark, and {seen['lake'][name]}" for name, value in seen["spark"].items() if value != seen["lake"][name]]
    assert not differences, "\n".join([*differences, runs["lake"].stderr])
