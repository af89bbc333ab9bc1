"""Jobs and statements over tables in S3, Azure and Google Cloud Storage. deltalake reads what they have written."""
import concurrent.futures
import itertools
import os

import pytest
from clouds import on_own_servers
from store_server import Answer, StoreServer

STEPS = """
[[source]]
name = "landed"
format = "csv"
path = "{landing}"
incremental = true

[[table]]
name = "bronze.orders"
from = "landed"
mode = "append"
partition_by = ["city"]

[[table]]
name = "silver.orders"
sql = "SELECT id, city FROM stream(bronze.orders)"
mode = "merge"
keys = ["id"]

[[export]]
name = "cities"
sql = "SELECT city FROM silver.orders ORDER BY id"
path = "{export}"
"""


def sql(project, cloud, text, *options):
    project.environment |= cloud.variables
    done = project.lake("sql", "--warehouse", cloud.url("lake/w"), "--output", "csv", *options, text)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()[1:]


@pytest.mark.parametrize("publish", ["each", "together"])
def test_a_job_reads_each_file_once_and_merges_and_exports(project, cloud, publish):
    steps = STEPS.format(landing=cloud.url("landing/in/"), export=cloud.url("landing/out/cities.csv"))
    project.job(f'publish = "{publish}"\n{cloud.sections()}{steps}', root=cloud.url("lake/w"))
    for number in range(20):
        cloud.server.put("landing", f"in/{number} a+b.csv", f"id,city\n{number},Köln 50%\n")
    project.run()
    cloud.server.put("landing", "in/late.csv", "id,city\n0,Bonn\n")
    assert cloud.secret not in project.run() + project.run()
    assert cloud.rows("lake/w/bronze/orders", "city, count(*) OVER (PARTITION BY city)")[:2] == [("Bonn", 1), ("Köln 50%", 20)]
    assert cloud.rows("lake/w/silver/orders") == [(0, "Bonn"), *((number, "Köln 50%") for number in range(1, 20))]
    assert cloud.server.get("landing", "out/cities.csv").startswith(b"city\nBonn\n")
    assert cloud.server.keys("lake", "_lake_probe") == []


def test_statements_change_a_table_through_checkpoints_and_vacuum(project, cloud):
    inserts = "".join(f"INSERT INTO b.t VALUES ({number});" for number in range(12))
    sql(project, cloud, f"CREATE TABLE b.t (id int) TBLPROPERTIES ('delta.checkpointInterval' = '2'); {inserts}"
                        "DELETE FROM b.t WHERE id < 3; UPDATE b.t SET id = 100 WHERE id = 3; OPTIMIZE b.t")
    assert sql(project, cloud, "SELECT count(*) FROM b.t VERSION AS OF 5") == ["5"]
    assert cloud.server.keys("lake", "checkpoint.parquet")
    done = project.lake("table", "vacuum", "b.t", "--warehouse", cloud.url("lake/w"), "--retain", "0s", "--allow-loss")
    assert done.returncode == 0, done.stderr
    assert len([key for key in cloud.server.keys("lake", ".parquet") if "/_" not in key]) == 1
    assert cloud.rows("lake/w/b/t") == [(number,) for number in [*range(4, 12), 100]]


def test_a_table_of_deltalake_is_read_and_written_at_its_location(project, cloud):
    url = cloud.url("landing/their table")
    cloud.write_table("landing/their table", [0, 1, 2])
    project.job(f'[[table]]\nname = "b.t"\npath = "{url}"\nsql = "SELECT CAST(3 AS bigint) AS id"\nmode = "append"', root=cloud.url("lake/w"))
    project.environment |= cloud.variables
    project.run()
    assert project.lake("sql", "--output", "csv", "SELECT sum(id) FROM b.t").stdout.split()[1:] == ["6"]
    assert cloud.rows("landing/their table") == [(0,), (1,), (2,), (3,)]


def test_a_large_file_goes_up_in_parts(project, cloud):
    cloud.server.put("landing", "large.csv", "text\n" + "".join(f"{os.urandom(2000).hex()}\n" for _ in range(6000)))
    project.job(f'{cloud.sections()}[[source]]\nname = "large"\nformat = "csv"\npath = "{cloud.url("landing/large.csv")}"\n'
                '[[table]]\nname = "b.t"\nsql = "SELECT * FROM large ORDER BY text"\nmode = "overwrite"', root=cloud.url("lake/w"))
    project.run()
    if isinstance(cloud.server, StoreServer):
        assert sum("blockid" in request.query or "partNumber" in request.query for request in cloud.server.requests) > 1
    assert [row[0] for row in cloud.rows("lake/w/b/t")] == sorted(cloud.server.get("landing", "large.csv").decode().split()[1:])


def test_writers_that_race_lose_no_commit(project, cloud):
    sql(project, cloud, "CREATE TABLE b.t (id int)")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda first: sql(project, cloud, "".join(f"INSERT INTO b.t VALUES ({first + n});" for n in range(4))), [0, 4, 8]))
    assert cloud.rows("lake/w/b/t") == [(number,) for number in range(12)]


@on_own_servers
def test_busy_servers_and_lost_answers_to_commits_double_no_row(project, cloud):
    count = itertools.count()

    def fault(request):
        if request.method == "PUT" and request.path.endswith("1.json") and not cloud.server.keys("lake", "1.json"):
            with cloud.server.lock:
                cloud.server.answer(request)
            return Answer(500)
        return Answer([503, 429][number % 2]) if (number := next(count)) % 9 == 0 else None

    cloud.server.fault = fault
    sql(project, cloud, "CREATE TABLE b.t (id int); INSERT INTO b.t VALUES (1); INSERT INTO b.t VALUES (2)")
    assert cloud.rows("lake/w/b/t") == [(1,), (2,)]


@on_own_servers
def test_nothing_is_written_to_a_store_that_ignores_conditions(project, cloud):
    cloud.server.has_conditions = False
    project.job(f'{cloud.sections()}[[table]]\nname = "b.t"\nsql = "SELECT 1 AS id"\nmode = "append"', root=cloud.url("lake/w"))
    project.fails("store-unsafe")
    assert cloud.server.keys("lake") == []


def test_a_branch_is_apart_until_it_is_published(project, cloud):
    sql(project, cloud, "CREATE TABLE b.t AS SELECT 1 AS id")
    assert project.lake("branch", "create", "fix", "--warehouse", cloud.url("lake/w")).returncode == 0
    assert sql(project, cloud, "INSERT INTO b.t VALUES (2); SELECT sum(id) FROM b.t", "--branch", "fix")[-1] == "3"
    assert cloud.rows("lake/w/b/t") == [(1,)]
    done = project.lake("branch", "publish", "fix", "--warehouse", cloud.url("lake/w"))
    assert done.returncode == 0, done.stderr
    assert cloud.rows("lake/w/b/t") == [(1,), (2,)]


def test_two_buckets_keep_tables_of_one_path_apart(project, cloud):
    tables = "".join(f'[[table]]\nname = "b.{name}"\npath = "{cloud.url(name + "/t")}"\nsql = "SELECT \'{name}\' AS place"\nmode = "append"\n'
                     for name in ("lake", "landing"))
    project.job(f'publish = "together"\n{cloud.sections()}{tables}[[table]]\nname = "b.both"\nmode = "overwrite"\n'
                'sql = "SELECT * FROM b.lake UNION ALL SELECT * FROM b.landing"', root=cloud.url("lake/w"))
    project.run()
    assert (cloud.rows("lake/t"), cloud.rows("landing/t")) == ([("lake",)], [("landing",)])
    assert cloud.rows("lake/w/b/both") == [("lake",), ("landing",)]
    if isinstance(cloud.server, StoreServer):
        assert len({request.path.partition("/_lake_probe")[0] for request in cloud.server.requests if "/_lake_probe" in request.path}) == 2


# The SDKs of pyarrow do not write such a name.
@on_own_servers
def test_an_object_with_an_empty_part_in_its_name_leaves_its_folder_readable(project, cloud):
    for key in ("in/a.csv", "in//b.txt"):
        cloud.server.put("landing", key, "id\n1\n")
    project.job(f'{cloud.sections()}[[source]]\nname = "s"\nformat = "csv"\npath = "{cloud.url("landing/in/**/*.csv")}"\n'
                '[[table]]\nname = "b.t"\nfrom = "s"\nmode = "append"')
    project.run()
    assert project.rows("b.t", "id") == [(1,)]


def test_a_missing_bucket_is_named(project, cloud):
    project.environment |= cloud.variables
    project.job('[[table]]\nname = "b.t"\nsql = "SELECT 1 AS id"\nmode = "append"', root=cloud.url("missing/w"))
    name = cloud.url("missing").removeprefix("s3://")
    assert f"'{name}'; create it" in project.fails("object-not-found")


def test_directories_of_a_hierarchical_namespace_are_no_files(project, azure):
    azure.server.has_directories, azure.server.knows_start_from = True, False
    azure.server.put("landing", "in/day=1/a.csv", "id\n1\n")
    project.job(f'{azure.sections()}[[source]]\nname = "s"\nformat = "csv"\npath = "{azure.url("landing/in")}"\n'
                '[[table]]\nname = "b.t"\nsql = "SELECT id FROM s"\nmode = "append"', root=azure.url("lake/w"))
    for _ in range(3):
        project.run()
    azure.server.knows_start_from = True
    assert azure.rows("lake/w/b/t") == [(1,)] * 3


def test_all_spellings_of_a_container_reach_one_table(project, azure):
    project.environment |= azure.variables
    sql(project, azure, "CREATE TABLE b.t (id int)")
    for root in ["abfs://lake@acme.dfs.core.windows.net", "az://lake@acme.blob.core.windows.net", "az://lake", "abfs://lake"]:
        project.job('[[table]]\nname = "b.t"\nsql = "SELECT 1 AS id"\nmode = "append"', root=f"{root}/w")
        project.run()
    assert azure.rows("lake/w/b/t") == [(1,)] * 4
