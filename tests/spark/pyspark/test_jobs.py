"""A program that a job.toml names, on this host: all or nothing, its run in each commit, and its checks."""
import concurrent.futures
import json
import shutil
import sys

import delta_reader
import pytest
from conftest import PROGRAMS, ROOT
from program_jobs import LAYERS, SESSION, TABLES, Project

from lake_jobs.job import Job

EXPECTATIONS = """
[[program.table]]
name = "silver.orders"
expect = [{ name = "positive", check = "amount > 0", action = "fail" }, { name = "small", check = "amount < 15", action = "warn" }]
"""


@pytest.fixture
def project(tmp_path, run):
    return Project(tmp_path, run)


def test_a_failed_run_leaves_no_row_and_its_repeat_doubles_none(project):
    project.layers()
    project.land("2026-03-01", "1,10\n2,n/a\n")
    failure = project.submit(exit_code=2)["failure"]
    assert " at job.py:7: " in failure["message"] and "n/a" in failure["message"] and "stays for 7 days" in failure["message"]
    assert project.counts() == [0, 0, 0]
    (kept,) = project.answer("branch", "list")["branches"]
    assert project.lake("sql", "--branch", kept["name"], "--output", "csv", "SELECT count(*) FROM bronze.orders").stdout.split()[1] == "2"

    project.land("2026-03-01", "1,10\n2,20\n")
    outcome = project.submit()
    assert project.counts() == [2, 2, 1] and project.rows("gold.days") == [("2026-03-01", 30)]
    assert [(step["table"], step["outcome"], step["rows_out"]) for step in outcome["steps"]] == [
        ("bronze.orders", "COMMITTED", 2), ("silver.orders", "COMMITTED", 2), ("gold.days", "COMMITTED", 1)]


def test_the_example_gives_the_same_rows_when_an_earlier_day_runs_again(project):
    shutil.copytree(ROOT / "examples/pyspark", project.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("warehouse", ".*"))
    for day in ("2026-09-01", "2026-09-02", "2026-09-01"):
        project.submit("--param", f"day={day}")
    assert [len(project.rows(table)) for table in ("bronze.orders", "silver.orders")] == [220, 210]
    assert [tuple(map(str, row)) for row in project.rows("gold.daily_revenue")] == [
        ("2026-09-01", "90", "4950.00"), ("2026-09-02", "100", "5000.00")]


def test_a_run_is_in_the_history_and_is_reproduced_and_undone(project):
    project.layers()
    project.submit()
    project.land("2026-03-02", "3,5\n")
    project.submit("--param", "day=2026-03-02")
    second, first = project.runs("gold.days")
    assert project.runs("bronze.orders") == [second, first]

    project.submit("--reproduce", second, "--branch", "again")
    assert project.lake("sql", "--branch", "again", "--output", "csv", "SELECT sum(total) FROM gold.days").stdout.split()[1] == "35"
    project.answer("table", "undo", second)
    assert project.counts() == [2, 2, 1]
    project.answer("table", "undo", first, "--allow-loss")
    assert project.counts() == [0, 0, 0]


def test_a_plain_program_names_its_run_and_can_publish_together(project):
    project.land("2026-03-01", "1,10\n")
    (project.folder / "plain.py").write_text(f"LANDING = '.'{SESSION}{LAYERS}sys.exit(int(sys.argv[2]))")
    submit = ["submit", "--conf", "spark.sql.warehouse.dir=warehouse"]
    assert project.lake(*submit, "--publish", "together", "plain.py", "2026-03-01", 3).returncode != 0
    assert project.counts() == [0, 0, 0]
    assert project.lake(*submit, "--publish", "together", "plain.py", "2026-03-01", 0).returncode == 0
    assert project.counts() == [1, 1, 1]
    assert project.lake(*submit, "plain.py", "2026-03-01", 3).returncode == 3
    assert project.counts() == [2, 3, 2]
    project.answer("table", "undo", delta_reader.commit(project.path("gold.days"))["lakeProgram"]["run"], "--warehouse", "warehouse")
    assert project.counts() == [1, 1, 1]


def test_undo_warns_that_a_stream_keeps_its_checkpoint(project):
    project.job("""
        append(spark.range(2), "old.rows")
        stream = spark.readStream.table("old.rows").writeStream.option("checkpointLocation", f"{LANDING}/checkpoint")
        stream.format("delta").trigger(availableNow=True).toTable("old.copy").awaitTermination()
    """, job="")
    project.submit()
    (run,) = project.runs("old.rows")
    tables = project.answer("table", "undo", run, "--dry-run")["tables"]
    assert {table["name"]: table.get("has_stream_batches") for table in tables} == {"old.copy": True, "old.rows": None}
    assert project.lake("table", "undo", run).stdout.count("does not load them again") == 1


def test_undo_leaves_tables_that_the_run_has_only_converted_or_compacted(project):
    project.job("""
        spark.range(2).write.parquet(f"{LANDING}/warehouse/old/files")
        for _ in range(2):
            append(spark.range(1).coalesce(1), "old.parts")
    """, job="")
    project.submit()
    project.job("""
        spark.sql(f"CONVERT TO DELTA parquet.`{LANDING}/warehouse/old/files`")
        spark.sql("OPTIMIZE old.parts")
        append(spark.range(1), "new.rows")
    """, job="")
    project.submit()
    (run,) = project.runs("new.rows")
    project.lake("sql", "INSERT INTO old.parts VALUES (5)")
    assert [table["name"] for table in project.answer("table", "undo", run)["tables"]] == ["new.rows"]
    assert [len(project.rows(table)) for table in ("old.files", "old.parts", "new.rows")] == [2, 3, 0]


def test_a_table_that_is_dropped_and_made_again_is_a_step_under_its_name(project):
    project.job('spark.sql("DROP TABLE IF EXISTS a.t")\nappend(spark.range(1), "a.t")')
    assert [[step["table"] for step in project.submit()["steps"]] for _ in range(2)] == [["a.t"], ["a.t"]]
    assert project.lake("sql", "--output", "csv", "SELECT count(*) FROM a.t").stdout.split()[1] == "1"


def test_expectations_are_checked_before_the_publication_and_reach_schedulers(project, monkeypatch):
    path = project.layers(program=EXPECTATIONS)
    project.land("2026-03-01", "1,10\n2,-1\n")
    assert "positive" in project.submit(exit_code=8)["failure"]["message"]
    assert project.counts() == [0, 0, 0]
    project.land("2026-03-01", "1,10\n2,20\n")
    job = Job.read(path, "--deploy-mode", "local", submit=[str(PROGRAMS / "lake"), "submit"])
    assert [(step.name, step.checks) for step in job.steps] == [("silver.orders", ("positive", "small"))]
    assert {step.name: dict(step.violations) for step in job.run()}["silver.orders"] == {"positive": 0, "small": 1}


def test_what_cannot_be_taken_back_is_refused_unless_the_job_allows_it(project):
    project.job("""
        import pytest
        rows, files = spark.range(2), spark._jvm.org.apache.hadoop.fs.FileSystem.get(spark._jsc.hadoopConfiguration())
        Path = spark._jvm.org.apache.hadoop.fs.Path
        append(rows, "bronze.rows")
        rows.write.csv(f"{LANDING}/out/rows")
        files.create(Path(f"{LANDING}/out/done")).close()
        for write in (
            lambda: rows.write.csv(f"{LANDING}/outside"),
            lambda: rows.write.saveAsTable("bronze.plain", "parquet"),
            lambda: rows.selectExpr("string(id) AS value").write.format("kafka").options(topic="t")
                        .option("kafka.bootstrap.servers", "127.0.0.1:1").save(),
            lambda: rows.write.jdbc("jdbc:postgresql://127.0.0.1:1/shop", "public.rows"),
            lambda: files.delete(Path(f"{LANDING}/job.toml")),
            lambda: files.rename(Path(f"{LANDING}/out/done"), Path(f"{LANDING}/out/../moved")),
        ):
            with pytest.raises(Exception, match="allow_writes"):
                write()
        with pytest.raises(Exception, match="cannot be published with the run"):
            rows.write.format("delta").mode("append").save(f"{LANDING}/timed")
        with pytest.raises(Exception, match="branch"):
            stream = spark.readStream.table("bronze.rows").writeStream.trigger(availableNow=True)
            stream.toTable("bronze.copy", checkpointLocation=f"{LANDING}/checkpoint").awaitTermination()
    """, program='allow_writes = ["./out"]')
    column = {"name": "id", "type": "long", "nullable": True, "metadata": {}}
    (project.folder / "timed/_delta_log").mkdir(parents=True)
    (project.folder / f"timed/_delta_log/{0:020}.json").write_text("\n".join(map(json.dumps, [
        {"commitInfo": {"inCommitTimestamp": 1, "timestamp": 1, "operation": "CREATE TABLE"}},
        {"protocol": {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": ["inCommitTimestamp"]}},
        {"metaData": {"id": "1", "format": {"provider": "parquet", "options": {}}, "partitionColumns": [],
                      "schemaString": json.dumps({"type": "struct", "fields": [column]}),
                      "configuration": {"delta.enableInCommitTimestamps": "true"}}}])))
    project.submit()
    assert (project.folder / "out/done").exists() and list(project.folder.glob("out/rows/*.csv"))
    assert not [name for name in ("outside", "moved", "checkpoint") if (project.folder / name).exists()]


def test_vacuum_follows_the_publication(project):
    project.job("""
        spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", "false")
        spark.range(1).coalesce(1).write.format("delta").mode("overwrite").saveAsTable("t")
        spark.sql("VACUUM t RETAIN 0 HOURS")
        sys.exit(int(os.environ["CODE"]))
    """, program='env = { CODE = { env = "CODE" } }')
    project.submit(env={"CODE": "0"})
    (first,) = project.path("t").glob("*.parquet")
    project.submit(env={"CODE": "1"}, exit_code=2)
    assert first.exists()
    (failed,) = project.answer("branch", "list")["branches"]
    project.answer("branch", "drop", failed["name"])
    project.submit(env={"CODE": "0"})
    assert not first.exists() and project.rows("t") == [(0,)]


def test_a_conflict_with_another_writer_publishes_nothing(project):
    project.layers()
    project.submit()
    project.layers(code=f"""
        import subprocess
        spark.sql("UPDATE silver.orders SET amount = 0")
        subprocess.run(["{PROGRAMS}/lake", "sql", "DELETE FROM silver.orders WHERE id = 1"], check=True)
    """)
    assert project.submit(exit_code=4)["failure"]["class"] == "conflict"
    assert project.counts() == [2, 1, 1]


@pytest.mark.parametrize(("code", "message"), [
    ("raise ValueError('no such shop\\nsecond line')", "ValueError at job.py:8: no such shop; "),
    ("try: 1 / 0\nexcept Exception: sys.exit(1)", "ZeroDivisionError at job.py:8: division by zero; "),
    ("raise OSError(f'cannot log in with {os.environ[\"DB\"]}')", "OSError at job.py:8; "),
    ("import json\njson.loads('')", "JSONDecodeError at job.py:9: Expecting value"),
])
def test_the_exception_and_the_own_line_come_first_without_a_secret(project, code, message):
    project.job(code, program='env = { DB = { env = "KEY" } }')
    assert project.submit(exit_code=2, env={"KEY": "hunter2"})["failure"]["message"].startswith(message)


def test_a_lost_gateway_may_be_retried_only_where_that_doubles_nothing(project):
    lose = "spark.sparkContext._private_gateway.process.kill()\nspark.range(1).count()\n"
    write = "append(spark.range(1), 'bronze.rows')\n"
    for job, code, expected in [("", lose, "program-interrupted"), ("", write + lose, "program-not-repeatable"),
                                ('publish = "together"', write + lose, "program-interrupted")]:
        project.job(code, job=job)
        done = project.lake("submit", "--deploy-mode", "local", "--output", "json", "job.toml")
        assert json.loads(done.stdout)["failure"]["code"] == expected, done.stderr
    assert project.rows("bronze.rows") == [(0,)]


def test_init_writes_the_job_of_a_project_of_several_files(project):
    (project.folder / "shop").mkdir()
    (project.folder / "shop/rules.py").write_text("COUNT = 3")
    (project.folder / "config.json").write_text("{}")
    (project.folder / "main.py").write_text(f"{SESSION}open('config.json')\nfrom shop.rules import COUNT\nappend(spark.range(COUNT), '{TABLES[0]}')")
    assert project.lake("init", "--from", "main.py").returncode == 0
    assert 'files = ["config.json","shop"]' in (project.folder / "job.toml").read_text()
    project.submit(env={"PYSPARK_PYTHON": sys.executable})
    assert project.counts() == [3, 0, 0]


def test_runs_that_end_at_once_are_all_published(project):
    jobs = [project.job(f"""
        append(spark.range(1), "own{number}.rows")
        append(spark.range(1), "shared.rows")
        spark.stop()
        open(f"{{LANDING}}/{number}.done", "w").close()
        import time
        deadline = time.monotonic() + 60
        while not all(os.path.exists(f"{{LANDING}}/{{other}}.done") for other in range(3)):
            assert time.monotonic() < deadline, "another run has not come this far"
            time.sleep(0.01)
        os._exit(0)
    """, file=f"job{number}", name=f"job{number}") for number in range(3)]
    project.warehouse.mkdir()
    project.lake("sql", "--warehouse", "warehouse", "CREATE TABLE shared.rows (id long)")
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda job: project.answer("submit", "--deploy-mode", "local", job), jobs))
    assert [len(project.rows(f"{schema}.rows")) for schema in ("own0", "own1", "own2", "shared")] == [1, 1, 1, 3]


def test_the_exception_of_a_function_from_a_module_is_the_cause_of_its_table_and_its_run(project):
    (project.folder / "rules.py").write_text("from pyspark.sql import functions, types\ndef parse(text):\n    return float(text)\n"
                                             "amount = functions.udf(parse, types.DoubleType())")
    project.job("import rules\nappend(spark.sql('SELECT \"1,5\" AS a').select(rules.amount('a').alias('a')), 'a.t')")
    outcome, cause = project.submit(exit_code=2), "ValueError: could not convert string to float: '1,5'"
    assert cause in outcome["failure"]["message"]
    assert outcome["failed_steps"][0]["failure"]["message"] == f"the function parse failed: {cause}"


def test_an_old_input_and_a_dry_run_start_no_program(project):
    project.layers()
    project.submit()
    project.job('open(f"{LANDING}/started", "w")', program='reads = ["gold.days"]\nfresh_within = { within = "1ms", action = "fail" }')
    assert project.submit(exit_code=8)["failure"]["code"] == "stale"
    project.job('open(f"{LANDING}/started", "w")', program='reads = ["gold.days"]\nfresh_within = { within = "1h", action = "fail" }')
    project.submit("--dry-run")
    assert not (project.folder / "started").exists()
    project.submit()
    assert (project.folder / "started").exists()


def test_a_grant_follows_the_publication(project):
    def grantees():
        return project.lake("sql", "--output", "csv", "SHOW GRANTS").stdout

    project.job("""
        append(spark.range(1), "a.t")
        spark.sql("GRANT SELECT ON TABLE a.t TO ann")
        sys.exit(int(os.environ["CODE"]))
    """, program='env = { CODE = { env = "CODE" } }')
    project.submit(env={"CODE": "1"}, exit_code=2)
    assert "ann" not in grantees()
    project.submit(env={"CODE": "0"})
    assert "ann" in grantees()


def test_the_branch_of_a_failed_run_can_be_published_by_hand(project):
    project.layers(code="sys.exit(1)")
    project.submit(exit_code=2)
    (failed,) = project.answer("branch", "list")["branches"]
    project.answer("branch", "publish", failed["name"])
    assert project.counts() == [2, 2, 1]


def test_a_backfill_skips_the_days_whose_rows_the_tables_have(project, tmp_path):
    path = project.layers(more='shop = { type = "string", default = "a" }')
    project.land("2026-03-02", "3,5\n")

    def backfill(*options):
        return [run["state"] for run in project.submit("--backfill", "day=2026-03-01..2026-03-02", *options)["runs"]]

    project.submit()
    assert (backfill(), project.counts()) == (["SKIPPED", "FINISHED"], [3, 3, 2])
    project.answer("table", "undo", project.runs("gold.days")[0])
    # A copy answers by its own tables.
    project.warehouse = shutil.copytree(project.warehouse, tmp_path / "copy")
    path.write_text(path.read_text().replace('"warehouse"', '"copy"'))
    assert (backfill(), project.counts()) == (["SKIPPED", "FINISHED"], [3, 3, 2])
    project.answer("table", "undo", project.runs("gold.days")[-1], "--allow-loss")
    assert (backfill("--param", "shop=b"), project.counts()) == (["FINISHED", "FINISHED"], [3, 3, 2])
    assert (backfill(), project.counts()[0]) == (["FINISHED", "FINISHED"], 6)
    assert project.lake("sql", "; ".join(f"ALTER TABLE {table} RENAME TO {table}_2" for table in TABLES)).returncode == 0
    assert backfill() == ["SKIPPED", "SKIPPED"]
    assert project.lake("sql", "; ".join(f"DROP TABLE {table}_2" for table in TABLES)).returncode == 0
    assert backfill() == ["FINISHED", "FINISHED"]


def test_a_backfill_knows_of_a_run_whose_driver_died_in_the_publication(project):
    project.layers()
    point = {"LAKE_FAULT_POINTS": "program-after-permit=kill", "LAKE_FAULT_DIR": str(project.folder)}
    assert project.lake("submit", "--deploy-mode", "local", "job.toml", env=point).returncode < 0
    (kept,) = project.answer("branch", "list")["branches"]
    project.answer("branch", "publish", kept["name"])
    assert [run["state"] for run in project.submit("--backfill", "day=2026-03-01")["runs"]] == ["SKIPPED"]
    assert project.counts() == [2, 2, 1]


@pytest.mark.parametrize("has_job_file", [True, False], ids=["job", "plain"])
def test_openlineage_gets_the_columns_of_tables_through_views_and_merges(project, has_job_file):
    project.layers(code="""
        spark.table("silver.orders").selectExpr("id AS key", "amount * 2 AS doubled").createTempView("doubled")
        spark.sql("CREATE TABLE gold.merged (key int, value int) USING delta")
        spark.sql("MERGE INTO gold.merged AS m USING doubled AS d ON m.key = d.key "
                  "WHEN MATCHED THEN UPDATE SET value = doubled WHEN NOT MATCHED THEN INSERT (key, value) VALUES (d.key, doubled)")
    """)
    variables = {"LAKE_OPENLINEAGE_FILE": str(project.folder / "lineage")}
    command = ["--deploy-mode", "local", "job.toml"] if has_job_file else ["job.py", "2026-03-01"]
    assert project.lake("submit", *command, env=variables).returncode == 0
    event = json.loads((project.folder / "lineage").read_text().splitlines()[-1])

    def short(name):
        return "/".join(name.replace(".db/", "/").split("/")[-2:]).replace(project.folder.name + "/", "")

    found = {(short(output["name"]), column): {(short(one["name"]), one["field"], one["transformations"][0]["subtype"])
                                               for one in lineage["inputFields"]}
             for output in event["outputs"] for column, lineage in output["facets"]["columnLineage"]["fields"].items()}
    assert found["bronze/orders", "id"] == {("2026-03-01.csv", "id", "IDENTITY")} and ("bronze/orders", "day") not in found
    assert found["silver/orders", "amount"] == {("bronze/orders", "amount", "TRANSFORMATION")}
    assert found["gold/days", "total"] == {("silver/orders", "amount", "AGGREGATION")}
    assert {origin[:2] for origin in found["gold/merged", "value"]} - {("gold/merged", "value")} == {("silver/orders", "amount")}
