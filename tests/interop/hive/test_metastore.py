"""What one engine makes, changes or drops by name, the others see."""
import json
import shutil
import subprocess
import time

from processes import BIN, free_port
from servers.trino import Trino

OFF = {"spark.lake.useMetastore": "false"}
ROW = """1Y AS Tiny, 'é' AS s, 1.5 AS d, DATE '2024-01-02' AS day, TIMESTAMP '2024-01-02 03:04:05' AS at,
         array(named_struct('A', 1, 'b', map('k', 2L))) AS nested"""


def names(program, database=""):
    return [row[1] for row in program(f"SHOW TABLES {database and 'IN ' + database}")]


def test_the_tables_of_spark_are_read(spark, lake, db, tmp_path):
    clauses = {"managed": "USING delta", "outside": f"USING delta LOCATION '{tmp_path}/a b'", "plain": "USING parquet",
               "parts": "USING parquet PARTITIONED BY (Tiny, s)", "hive": "STORED AS PARQUET", "lines": f"USING json LOCATION '{tmp_path}/j'"}
    spark(*(f"CREATE TABLE {name} {clause} AS SELECT {ROW}" for name, clause in clauses.items()),
          "CREATE TABLE short (v VARCHAR(3)) USING parquet", "INSERT INTO short VALUES ('a')",
          "CREATE TABLE marks USING csv OPTIONS (header true, sep ';') AS SELECT 'a,b' AS s",
          "CREATE TABLE default.in_default USING delta AS SELECT 1 AS n")
    program = lake()
    assert names(program) == names(spark)
    for name in [*clauses, "short", "marks", "default.in_default"]:
        for line in [f"SELECT * FROM {name}", f"py:spark.table('{name}').dtypes"]:
            assert program(line) == spark(line), line
    assert program(f"py:spark.catalog.tableExists('{db}.managed'), spark.catalog.databaseExists('{db}')") == [True, True]
    spark("CREATE TABLE later USING delta AS SELECT 2 AS n")
    assert program("REFRESH TABLE later", "SELECT * FROM later") == [[2]]


def test_spark_and_trino_read_what_a_program_has_made(spark, lake, metastore, tmp_path):
    program, frame = lake(), f"py:spark.sql('''SELECT {ROW}''').write"
    program("CREATE DATABASE made COMMENT 'by Lake' WITH DBPROPERTIES (a = 'b')", "USE made",
            f"{frame}.format('delta').saveAsTable('managed')", f"{frame}.format('delta').mode('overwrite').saveAsTable('managed')",
            f"{frame}.format('delta').option('path', '{tmp_path}/a b').saveAsTable('outside')",
            f"{frame}.format('parquet').saveAsTable('plain')", f"{frame}.format('parquet').mode('overwrite').saveAsTable('plain')",
            f"{frame}.format('parquet').partitionBy('Tiny', 's').saveAsTable('parts')", f"{frame}.format('json').saveAsTable('lines')",
            "CREATE TABLE default.of_lake USING delta AS SELECT 1 AS n", "ALTER TABLE managed ADD COLUMN more INT",
            "py:spark.readStream.table('outside').writeStream.option('checkpointLocation', 'c').trigger(availableNow=True)"
            ".format('delta').toTable('streamed').awaitTermination()")
    assert names(spark, "made") == names(program) == ["lines", "managed", "outside", "parts", "plain", "streamed"]
    for name in [*(f"made.{name}" for name in names(program)), "default.of_lake"]:
        for line in [f"SELECT * FROM {name}", f"py:spark.table('{name}').dtypes"]:
            assert spark(line) == program(line) != [], line
    described = dict(spark("DESCRIBE DATABASE EXTENDED made"))
    assert (described["Comment"], described["Location"], described["Properties"]) == ("by Lake", f"file:{tmp_path}/w/made.db", "((a,b))")
    with Trino(tmp_path / "trino", {"hive.metastore.uri": metastore.uri}) as trino:
        for name in ["delta.made.managed", "delta.made.outside", "hive.made.plain", "hive.made.parts"]:
            assert trino.query(f"SELECT tiny, s, day FROM {name}") == [[1, "é", "2024-01-02"]], name
    assert names(lake(use=None, **OFF)) == []


def test_without_our_setting_the_metastore_is_not_used(spark, lake, db):
    spark("CREATE TABLE t USING delta AS SELECT 1 AS n")
    program = lake(use=None, **OFF)
    assert program(f"CREATE DATABASE {db}", f"DROP TABLE IF EXISTS {db}.t", f"CREATE TABLE {db}.t USING delta AS SELECT 2 AS n", f"TABLE {db}.t") == [[2]]
    assert "spark.lake.useMetastore=true" in program.log.read_text()
    assert "cannot change" in program.fails("py:spark.conf.set('spark.lake.useMetastore', 'true')")
    # A name of the warehouse keeps its table.
    program = lake()
    assert program("INSERT INTO t VALUES (3)", "TABLE t") == [[2], [3]]
    assert spark("TABLE t") == [[1]] and "useMetastore" not in program.log.read_text()


def test_files_go_only_where_spark_would_remove_them(spark, lake, db, metastore, tmp_path):
    for kind in ["delta", "parquet"]:
        spark(f"CREATE TABLE managed_{kind} USING {kind} AS SELECT 1 AS n",
              f"CREATE TABLE outside_{kind} USING {kind} LOCATION '{tmp_path}/{kind}' AS SELECT 1 AS n")
    program, folder = lake(), metastore.warehouse / f"{db}.db"
    program(*(f"ALTER TABLE {name} RENAME TO new_{name}" for name in names(spark)))
    for name in names(spark):
        assert name.startswith("new_") and spark(f"TABLE {name}") == program(f"TABLE {name}") == [[1]]
    program("DROP TABLE new_managed_delta", "DROP TABLE new_outside_delta", "CREATE TABLE new_managed_delta (s STRING) USING delta")
    assert spark("py:spark.table('new_managed_delta').columns") == ["s"]
    program("USE default", f"DROP DATABASE {db} CASCADE")
    assert [db] not in spark("SHOW DATABASES") and [db] not in program("SHOW DATABASES")
    assert not list(folder.rglob("*.parquet"))
    assert list(tmp_path.glob("delta/*.parquet")) and list(tmp_path.glob("parquet/*.parquet"))


def test_only_listed_partitions_have_rows(spark, lake, tmp_path):
    spark(f"CREATE TABLE t (n INT, Day STRING) USING parquet PARTITIONED BY (Day) LOCATION '{tmp_path}/t'",
          "INSERT INTO t VALUES (1, 'a'), (2, 'dropped')", "ALTER TABLE t DROP PARTITION (Day = 'dropped')")
    program = lake()
    program("INSERT INTO t VALUES (3, 'x:y/z é%'), (4, NULL)", "REFRESH TABLE t")
    assert spark("TABLE t") == program("TABLE t") == [[1, "a"], [3, "x:y/z é%"], [4, None]]
    program("MSCK REPAIR TABLE t")
    assert spark("SELECT count(*) FROM t") == program("SELECT count(*) FROM t") == [[4]]
    program("INSERT OVERWRITE t VALUES (5, 'b')")
    assert spark("SHOW PARTITIONS t") == [["Day=b"]]
    spark(f"ALTER TABLE t ADD PARTITION (Day = 'far') LOCATION '{tmp_path}/far'")
    assert f"{tmp_path}/far" in program.fails("TABLE t") and f"{tmp_path}/far" in program.fails("INSERT INTO t VALUES (6, 'far')")


def test_rows_outside_the_folder_of_an_empty_table_are_not_overlooked(spark, lake, tmp_path):
    spark("CREATE TABLE t (n INT, k INT) USING parquet PARTITIONED BY (k)", f"ALTER TABLE t ADD PARTITION (k = 1) LOCATION '{tmp_path}/far'",
          "INSERT INTO t VALUES (1, 1)")
    assert f"{tmp_path}/far" in lake().fails("TABLE t")


def test_an_overwrite_keeps_the_partitions_that_spark_keeps(spark, lake):
    program, seen = lake(), []
    spark("SET hive.exec.dynamic.partition.mode = nonstrict")
    for number, engine in enumerate([spark, program]):
        spark(f"CREATE TABLE h{number} (n INT) PARTITIONED BY (k INT) STORED AS PARQUET", f"INSERT INTO h{number} VALUES (1, 1), (2, 2)")
        engine(f"REFRESH TABLE h{number}", f"INSERT OVERWRITE h{number} VALUES (3, 2)")
        seen.append(spark(f"TABLE h{number}"))
    assert seen == [[[1, 1], [3, 2]]] * 2


def test_a_dropped_partition_is_gone_for_spark_too(spark, lake):
    spark("CREATE TABLE t (n INT, k INT) USING parquet PARTITIONED BY (k)", "INSERT INTO t VALUES (1, 1), (2, 2)")
    lake()("ALTER TABLE t DROP PARTITION (k = 1)")
    assert spark("SHOW PARTITIONS t") == [["k=2"]] and spark("REFRESH TABLE t", "TABLE t") == [[2, 2]]


def test_no_files_go_that_the_metastore_does_not_own(spark, lake, db, metastore, tmp_path):
    folder = metastore.warehouse / f"{db}.db"
    spark("CREATE TABLE damaged USING delta AS SELECT 1 AS n", "CREATE TABLE p USING parquet PARTITIONED BY (k) AS SELECT 1 AS n, 1 AS k")
    shutil.rmtree(folder / "damaged/_delta_log")
    shutil.copytree(folder / "p/k=1", folder / "p/k=2")
    program, files = lake(), set(folder.rglob("*.parquet"))
    program(f"CREATE TABLE damaged (n INT) USING delta LOCATION '{tmp_path}/other'")
    assert "k=2" in program.fails("TRUNCATE TABLE p") and "plain files" in program.fails("CONVERT TO DELTA p")
    assert set(folder.rglob("*.parquet")) == files


def test_what_is_not_read_is_refused_and_stays(spark, lake, db):
    spark("CREATE TABLE orc USING orc AS SELECT 1 AS n", "CREATE VIEW v AS TABLE orc", "CREATE TABLE fine USING delta AS SELECT 1 AS n",
          "CREATE TABLE buckets USING parquet CLUSTERED BY (n) INTO 2 BUCKETS AS SELECT 1 AS n")
    program = lake()
    for name, why in [("orc", "its format is orc"), ("v", "it is a view"), ("buckets", "it has buckets")]:
        for line in [f"TABLE {name}", f"CREATE OR REPLACE TABLE {name} USING delta AS SELECT 2 AS n", f"DROP TABLE IF EXISTS {name}"]:
            assert why in program.fails(line)
    assert "with Spark first" in program.fails(f"DROP DATABASE {db} CASCADE")
    assert "SCHEMA_NOT_FOUND" in program.fails("CREATE TABLE nowhere.t USING delta AS SELECT 1 AS n")
    assert [spark(f"TABLE {name}") for name in names(spark)] == [[[1]]] * 4


def test_a_branch_changes_nothing_in_the_metastore(spark, lake, db, tmp_path):
    spark(*(f"CREATE TABLE {name} USING delta AS SELECT 1 AS n" for name in ["a", "b", "c"]), "CREATE TABLE p USING parquet AS SELECT 1 AS n")
    program = lake("--branch", "trial")
    program("INSERT INTO a VALUES (2)", "DROP TABLE b", "DROP TABLE p", "ALTER TABLE c RENAME TO d", "CREATE TABLE e USING delta AS TABLE a",
            "CREATE DATABASE of_branch")
    assert names(program) == ["a", "d", "e"] and program("TABLE e") == [[1], [2]]
    lake("--branch", "new")("CREATE TABLE f USING delta AS TABLE a")
    for branch in ["trial", "new"]:
        published = subprocess.run([BIN / "lake", "branch", "publish", branch, "--warehouse", tmp_path / "w"], capture_output=True, text=True)
        assert "a branch never changes" in published.stderr, published
    assert {name: spark(f"TABLE {name}") for name in names(spark)} == {name: [[1]] for name in "abcp"}
    assert ["of_branch"] not in spark("SHOW DATABASES")
    lake("--branch", "rows")("INSERT INTO a VALUES (3)")
    subprocess.run([BIN / "lake", "branch", "publish", "rows", "--warehouse", tmp_path / "w"], check=True)
    assert spark("TABLE a") == [[1], [3]]


def test_a_run_that_publishes_together_writes_rows_and_no_names(spark, lake):
    spark("CREATE TABLE t USING delta AS SELECT 1 AS n")
    program = lake("--publish", "together")
    program("INSERT INTO t VALUES (2)", "py:spark.table('t').selectExpr('n * 2 AS n').write.format('delta').mode('overwrite').saveAsTable('t')")
    assert "run of their own" in program.fails("CREATE TABLE u USING delta AS TABLE t")
    assert spark("TABLE t") == [[1]]
    program.close()
    assert spark("TABLE t") == [[2], [4]]


def test_one_command_enters_all_tables_without_their_files(spark, lake, db, metastore, tmp_path):
    def enter(*options):
        command = [BIN / "lake", "table", "import", metastore.uri, "--warehouse", tmp_path / "w", "--output", "json", *options]
        answer = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
        return [[name.removeprefix(f"{db}.") for name in answer[part] if name.startswith(db)] for part in ("entered", "skipped")]

    spark("CREATE TABLE d USING delta AS SELECT 1 AS n", "CREATE TABLE o USING orc AS SELECT 1 AS n",
          "CREATE TABLE p USING parquet PARTITIONED BY (k) AS SELECT 1 AS n, 2 AS k",
          f"CREATE TABLE q USING parquet PARTITIONED BY (k) LOCATION '{tmp_path}/q' AS TABLE p", "ALTER TABLE q DROP PARTITION (k = 2)",
          "CREATE TABLE r USING parquet PARTITIONED BY (k) AS TABLE p")
    assert enter("--dry-run") == enter() == [["d", "p", "r"], ["o", "q"]]
    assert enter()[0] == []
    lake()("py:spark.sql('SELECT 1 AS n, 2 AS k UNION SELECT 3, 4').write.partitionBy('k').saveAsTable('r', 'parquet', 'overwrite')")
    assert spark("TABLE r") == [[1, 2], [3, 4]]
    program = lake(**OFF)
    assert (program("TABLE d"), program("TABLE p")) == ([[1]], [[1, 2]])
    program("DROP TABLE d", "DROP TABLE p")
    assert (spark("TABLE d"), spark("TABLE p")) == ([[1]], [[1, 2]])


def test_the_next_address_is_tried_and_all_are_named(lake, metastore, db, tmp_path, monkeypatch):
    dead = f"127.0.0.1:{free_port()}"
    lake(**{"hive.metastore.uris": f"thrift://{dead}, {metastore.uri}"})
    started = time.monotonic()
    assert dead in lake(use=None, **{"hive.metastore.uris": f"thrift://{dead}"}).fails(f"TABLE {db}.t")
    assert time.monotonic() - started < 30
    (tmp_path / "hive-site.xml").write_text(f"<configuration><property><name>hive.metastore.uris</name><value>{metastore.uri}</value></property>"
                                            "</configuration>")
    monkeypatch.setenv("SPARK_CONF_DIR", str(tmp_path))
    lake(**{"hive.metastore.uris": ""})
