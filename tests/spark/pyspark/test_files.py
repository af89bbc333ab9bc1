"""spark.read and df.write of plain files. The tests before the line about Lake also pass on Apache Spark."""
import json
import os
import pathlib
import tempfile

import processes
import pytest
from conftest import PROGRAMS
from file_cases import ANSWERS, CASES, answer, put
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import functions as F


def rows(frame):
    return sorted((tuple(row) for row in frame.collect()), key=repr)


def test_each_case_has_the_answer_of_spark(spark, tmp_path_factory):
    expected = json.loads(ANSWERS.read_text())
    found = {name: answer(case, spark, tmp_path_factory.mktemp("case")) for name, case in CASES.items()}
    differences = [f"{name}\n{found[name]}\n{expected[name]}" for name in CASES if found[name] != expected[name]]
    assert not differences, "\n".join(differences)


def test_parquet_is_the_default_and_paths_are_united_by_name(spark, tmp_path):
    one, other = str(tmp_path / "1"), str(tmp_path / "2")
    spark.sql("SELECT 1 AS a, 2 AS b, named_struct('x', 1, 'y', 'z') AS s, map('k', 1) AS m").write.save(one)
    spark.sql("SELECT 4 AS b, 3 AS a, 5 AS c").write.option("path", other).save()
    assert rows(spark.read.parquet(one, other).drop("s", "m")) == [(1, 2), (3, 4)]
    assert rows(spark.read.load([one, other], mergeSchema=True).where("b > 2").select("a", "c")) == [(3, 5)]
    declared = spark.read.schema("A int, s struct<y:string,new:int>, m map<string,int>, absent date")
    assert rows(declared.option("path", one).load()) == [(1, ("z", None), {"k": 1}, None)]


def test_a_data_frame_keeps_its_files(spark, tmp_path):
    folder = tmp_path / "in"
    put(folder, {"a": "1\n", "b": "2\n"})
    frame, tolerant = spark.read.csv(str(folder)), spark.read.option("ignoreMissingFiles", True).csv(str(folder))
    put(folder, {"c": "3\n"})
    assert (frame.count(), spark.read.csv(str(folder)).count()) == (2, 3)
    (folder / "a").unlink()
    assert rows(tolerant) == [("2",)]
    with pytest.raises(Exception, match="FILE_NOT_EXIST"):
        frame.collect()


def test_modes_and_dynamic_overwrite(spark, tmp_path):
    out = str(tmp_path / "out")

    def save(values, mode, **options):
        spark.createDataFrame(values, "n int, day string").write.options(**options).parquet(out, mode, "day")
        return rows(spark.read.parquet(out))

    assert save([(1, "a"), (2, "b/")], "error") == save([(9, "z")], "ignore") == [(1, "a"), (2, "b/")]
    with pytest.raises(AnalysisException, match="PATH_ALREADY_EXISTS"):
        save([(9, "z")], "error")
    assert save([(3, "b/")], "append") == [(1, "a"), (2, "b/"), (3, "b/")]
    assert save([(4, "b/")], "overwrite", partitionOverwriteMode="dynamic") == [(1, "a"), (4, "b/")]
    assert rows(spark.read.parquet(out).where("day = 'b/'")) == [(4, "b/")]
    assert save([(5, "c")], "overwrite") == [(5, "c")]
    assert sorted(name for name in os.listdir(out) if not name.endswith(".crc")) == ["_SUCCESS", "day=c"]


def test_metadata_is_hidden_until_it_is_named(spark, tmp_path):
    put(tmp_path, {"in/a": "1\n", "in/b": "2\n"})
    frame = spark.read.csv(str(tmp_path / "in"), "n int")
    named = frame.withColumn("url", F.input_file_name()).withColumn("path", F.col("_metadata.file_path"))
    assert rows(named.where("n = 1")) == [(1, f"file://{tmp_path}/in/a", f"file:{tmp_path}/in/a")]
    assert rows(frame.where("_metadata.file_name = 'b'")) == [(2,)]
    assert frame.selectExpr("_metadata.file_name", "_metadata").columns == ["file_name", "_metadata"]
    frame.select("*", "_metadata").write.parquet(str(tmp_path / "out"))
    assert rows(spark.read.parquet(str(tmp_path / "out")).select("_metadata.file_name")) == [("a",), ("b",)]


def test_pieces_of_a_large_file_have_each_record_once(spark, tmp_path):
    count, padding = 30_000, "x" * 70
    unusual = {0: '"a\\"b"\n', 1: '""\r\n', 2: "abc\r", 3: "abc,more\n"}
    text = "".join(f"{n},{padding}," + unusual.get(n % 10_000, '"a,b"\n') for n in range(count))
    put(tmp_path, {"large": "n,p,s\n" + text})
    frame = spark.read.csv(str(tmp_path / "large"), header=True, inferSchema=True)
    totals = frame.agg(F.count("*"), F.sum("n"), F.count("s"), F.sum(F.length("s")))
    assert rows(totals) == [(count, sum(range(count)), count - 3, 3 * (count - 3))]
    assert spark.read.text(str(tmp_path / "large")).count() == count + 1


# What follows is about Lake alone.


def test_sorted_rows_keep_their_order_in_each_partition(spark, tmp_path):
    spark.range(6).selectExpr("id", "id % 2 AS k").orderBy(F.desc("id")).write.partitionBy("k").csv("out")
    assert [path.read_text() for path in sorted(tmp_path.glob("out/*/part-*"))] == ["4\n2\n0\n", "5\n3\n1\n"]


def test_a_failed_overwrite_leaves_the_old_files(spark):
    spark.range(2).write.json("out", compression="bzip2")
    with pytest.raises(Exception, match="late"):
        spark.range(20_000).selectExpr("if(id < 19999, id, raise_error('late')) AS id").write.json("out", "overwrite")
    assert rows(spark.read.json("out")) == [(0,), (1,)]
    assert os.path.exists("out/_SUCCESS")


def test_what_is_not_served_is_refused_by_name(spark):
    for named, call in {
        "HDFS": lambda: spark.read.csv("hdfs://127.0.0.1/in"),
        "Azure": lambda: spark.range(1).write.csv("wasbs://c@127.0.0.1/out"),
        "Oracle": lambda: spark.read.jdbc("jdbc:oracle:thin:@127.0.0.1:1/d", "t").collect(),
        "SQL Server": lambda: spark.range(1).write.jdbc("jdbc:sqlserver://127.0.0.1;databaseName=d", "t"),
        "badRecordsPath": lambda: spark.read.option("badRecordsPath", "bad").csv("."),
        "'hudi'": lambda: spark.range(1).write.format("hudi").save("out"),
    }.items():
        with pytest.raises(Exception, match=f"{named}.*not supported"):
            call()


def test_a_shared_gateway_accepts_what_it_did_and_keeps_its_limits(shared_spark, tmp_path, tmp_path_factory):
    put(tmp_path, {"deep/a/1": '"a""b"\n', "pretty": '{\n"a": 1\n}'})
    frame = shared_spark.read.csv(str(tmp_path / "deep"))
    assert rows(frame) == [('a"b',)]
    put(tmp_path, {"deep/a/1": "new\n"})
    assert rows(frame) == [("new",)]
    assert rows(shared_spark.read.json(str(tmp_path / "pretty"))) == [(1,)]
    outside = tmp_path_factory.mktemp("outside")
    put(outside, {"f": "1\n"})
    (tmp_path / "link").symlink_to(outside)
    for path in (outside, outside / "*", tmp_path / "link/f", tmp_path / "l*/f"):
        with pytest.raises(Exception, match="denied"):
            shared_spark.read.text([str(tmp_path / "pretty"), str(path)]).collect()
    with pytest.raises(Exception, match="--allow-write"):
        frame.write.csv(str(outside), "overwrite")
    with pytest.raises(Exception, match="shared gateway"):
        frame.write.jdbc(f"jdbc:postgresql://127.0.0.1:{processes.free_port()}/d", "t")


def test_a_shared_gateway_takes_the_account_in_a_jdbc_url_as_written(tmp_path, shared_warehouse):
    from pyspark.sql.connect.session import SparkSession

    with tempfile.TemporaryDirectory() as folder, processes.Postgres(pathlib.Path(folder) / "server") as server:
        server.sql('CREATE USER "a+b%41"')
        host = f"127.0.0.1:{server.port}"
        gateway = processes.Gateway(tmp_path, shared_warehouse, "--allow-databases", host, programs=PROGRAMS)
        try:
            session = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
            found = rows(session.read.jdbc(f"jdbc:postgresql://{host}/postgres?user=a+b%41", "(SELECT current_user::text AS name) t"))
            session.stop()
        finally:
            gateway.kill()
    assert found == [("a+b%41",)]


def test_jdbc_has_the_types_and_conversions_of_spark(spark):
    spark.conf.set("spark.lake.jvmTimeZone", "America/Chicago")
    with tempfile.TemporaryDirectory() as folder, processes.Postgres(pathlib.Path(folder) / "server") as server:
        url = f"jdbc:postgresql://127.0.0.1:{server.port}/postgres?user=lake"
        server.sql("CREATE TABLE t (state char(6), at timestamp, amount numeric(10,2), code text, day date)")
        written = spark.sql("SELECT 'open' AS state, timestamp'2026-07-02 03:00:00Z' AS at, 2.675D AS amount, 7 AS code, '2026-01-05' AS day")
        with pytest.raises(PySparkException, match="day"):
            written.write.jdbc(url, "t", "append")
        written.write.option("stringtype", "unspecified").jdbc(url, "t", "append")
        assert server.sql("SELECT * FROM t") == "open  |2026-07-01 22:00:00|2.68|7|2026-01-05"
        read = spark.read.jdbc(url, "t")
        assert rows(read.filter("state = 'open'").selectExpr("state", "string(at)")) == [("open  ", "2026-07-02 03:00:00")]
        assert read.filter("state NOT IN ('open', 'done')").count() == 0
        assert [read.filter(f"state {operator} 'open'").count() for operator in (">", ">=", "<", "<=")] == [0, 1, 0, 1]
        assert dict(spark.read.option("preferTimestampNTZ", True).jdbc(url, "t").dtypes)["at"] == "timestamp_ntz"

        server.sql('CREATE SCHEMA "my shop"')
        in_shop = f"{url}&currentSchema=%22my+shop%22"
        for mode in ("error", "append", "overwrite", "append"):
            spark.sql("SELECT 1 AS id").write.jdbc(in_shop, "t", mode)
        assert server.sql('SELECT (SELECT count(*) FROM "my shop".t), (SELECT count(*) FROM public.t)') == "2|1"
        assert rows(spark.read.jdbc(in_shop, "t")) == rows(spark.read.jdbc(in_shop, "(SELECT * FROM t) q")) == [(1,), (1,)]

        codes = spark.read.jdbc(url, "t").select("code")
        server.sql("ALTER TABLE t DROP COLUMN day")
        assert rows(codes) == [("7",)]


def test_jdbc_writes_are_whole_or_nothing(spark):
    with tempfile.TemporaryDirectory() as folder, processes.Postgres(pathlib.Path(folder) / "server") as server:
        url = f"jdbc:postgresql://127.0.0.1:{server.port}/postgres?user=l%61ke"

        def save(query, mode, **options):
            spark.sql(query).write.options(batchsize=10, **options).jdbc(url, "public.People", mode)
            return rows(spark.read.jdbc(url, "people"))

        assert save("SELECT 1 AS id, 'a' AS Name", "append", createTableColumnTypes="name VARCHAR(2)") == [(1, "a")]
        assert save("SELECT 'b' AS name, 2 AS id", "append") == [(1, "a"), (2, "b")]
        with pytest.raises(AnalysisException, match="already exists"):
            save("SELECT 3 AS id", "error")
        with pytest.raises(Exception, match="too long"):
            save("SELECT 3 AS id, 'long' AS name", "overwrite", truncate=True)
        assert save("SELECT 3 AS id", "ignore") == [(1, "a"), (2, "b")]
        assert save("SELECT 3 AS id", "overwrite", truncate=True) == [(3, None)]
        assert save("SELECT true AS other", "overwrite") == [(True,)]
        spark.read.jdbc(url, "people").write.jdbc(url, '"People"')
        assert rows(spark.read.jdbc(url, "pg_tables").where("schemaname = 'public'").select("tablename")) == [("People",), ("people",)]


def test_a_long_json_array_is_read_element_by_element(spark, tmp_path):
    path = tmp_path / "long.json"
    elements = [{"n": n, "padding": "],{" * 12_000} for n in range(1_000)]
    path.write_text(json.dumps([*elements, {"n": "no number"}], indent=1))
    frame = spark.read.json(str(path), "n int, _corrupt_record string", multiLine=True)
    assert rows(frame.agg(F.sum("n"), F.count("_corrupt_record"))) == [(499_500, 1)]


def test_multi_line_records_with_other_counts_of_fields_are_malformed_for_any_columns(spark, tmp_path):
    """The answers are those of Spark 4.2."""
    (tmp_path / "rows.csv").write_text("id,s\n1,a\nx,b\n3\n4,d,extra\n")
    options = {"header": True, "multiLine": True}
    dropped = spark.read.csv("rows.csv", "id int, s string", mode="DROPMALFORMED", **options)
    assert (dropped.select("id").collect(), dropped.count()) == ([(1,)], 2)
    marked = spark.read.csv("rows.csv", "id int, s string, _corrupt_record string", **options)
    assert marked.where("_corrupt_record IS NULL").select("id").collect() == [(1,)]


def test_lost_bytes_are_not_decoded(spark, tmp_path):
    put(tmp_path, {"names": b"M\xfcller\n"})
    with pytest.raises(PySparkException, match="right after spark.read.text"):
        spark.read.text(str(tmp_path)).select(F.decode(F.trim("value"), "ISO-8859-1")).collect()


def test_rows_behind_a_header_with_another_line_end_are_not_merged(spark, tmp_path):
    put(tmp_path, {"rows": "n,s\r\n" + "1,x\n" * 10_000})
    assert spark.read.csv(str(tmp_path), header=True, multiLine=True).where("s = 'x'").count() == 10_000
