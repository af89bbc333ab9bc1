"""Tables that pyiceberg has written as sources of job.toml, in one process and on a cluster."""
import subprocess

import processes
import pyarrow
import pytest
from conftest import PROGRAMS
from delete_files import commit_deletes
from deltalake import DeltaTable
from readers import of_arrow
from rest_server import CREDENTIAL, serving

SECRET = {"CATALOG_SECRET": ":".join(CREDENTIAL)}
COLUMNS = ["id", "name"]
IN_CATALOG = 'connection = "remote"\ntable = "db.t"'
WHOLE = 'from = "t"\nmode = "overwrite"'
NEW = 'from = "stream(t)"\nmode = "append"'


def rows(*ids):
    return pyarrow.table({"id": pyarrow.array(ids, pyarrow.int64()), "name": [f"n{number}" for number in ids]})


@pytest.fixture
def table(catalog):
    return catalog.create_table("db.t", rows(1).schema)


@pytest.fixture
def write_job(catalog, tmp_path):
    with serving(catalog) as url:
        def write(step, source=IN_CATALOG):
            (tmp_path / "job.toml").write_text(
                f'[job]\nname = "j"\nversion = 2\n[warehouse]\nroot = "w"\n[connection.remote]\nkind = "iceberg"\nurl = "{url}"\n'
                f'options = {{ warehouse = "main", credential = {{ env = "CATALOG_SECRET" }} }}\n'
                f'[[source]]\nname = "t"\n{source}\n[[table]]\nname = "db.copy"\n{step}\n')
            return tmp_path / "job.toml"
        yield write


@pytest.fixture
def copy(tmp_path):
    return lambda: DeltaTable(tmp_path / "w/db/copy")


@pytest.fixture
def run(lake, write_job, copy):
    """Gives the ids in the job's table, or the output of a run that failed."""
    def ids(step, *options, source=IN_CATALOG):
        done = lake("submit", "--deploy-mode", "local", *options, write_job(step, source), **SECRET)
        return done.stdout + done.stderr if done.returncode else sorted(copy().to_pyarrow_table()["id"].to_pylist())
    return ids


def test_a_snapshot_is_read_by_catalogue_or_file_and_only_again_when_it_has_changed(table, run, copy):
    assert run(WHOLE) == []
    table.append(rows(1, 2))
    first = table.current_snapshot().snapshot_id
    table.append(rows(3))
    table.delete("id = 1")
    assert run(WHOLE) == [2, 3]
    version = copy().version()
    assert run(WHOLE) == [2, 3] and copy().version() == version
    table.update_schema().rename_column("name", "label").commit()
    assert "label" in run(WHOLE), "the step must run for new columns, and refuse them"
    table.update_schema().rename_column("label", "name").commit()
    assert run(WHOLE, source=f"{IN_CATALOG}\nversion = {first}") == [1, 2]
    assert run(WHOLE, source=f'format = "iceberg"\npath = "{table.metadata_location}"\ntimestamp = "2999-01-01"') == [2, 3]
    assert "has no snapshot that old" in run(WHOLE, source=f'{IN_CATALOG}\ntimestamp = "2001-01-01"')
    assert "404" in run(WHOLE, source='connection = "remote"\ntable = "db.other"')
    assert "there is no Iceberg table" in run(WHOLE, source='format = "iceberg"\npath = "nowhere"')


def test_new_rows_are_read_once_and_changes_are_not_passed_over_in_silence(table, run, copy):
    assert run(NEW) == []
    table.append(rows(1))
    earlier = table.current_snapshot().snapshot_id
    table.append(rows(2))
    assert run(NEW) == [1, 2]
    version = copy().version()
    assert run(NEW) == [1, 2] and copy().version() == version
    table.append(rows(3))
    table.append(rows(4))
    table.maintenance.expire_snapshots().by_id(earlier).commit()
    assert run(NEW) == [1, 2, 3, 4]
    table.delete("id = 1")
    table.append(rows(5))
    assert "has changed or deleted rows" in run(NEW)
    assert run(f'{NEW}\non_change = "skip"') == [1, 2, 3, 4, 5]
    assert run(NEW, "--full-refresh") == [2, 3, 4, 5]
    table.append(rows(6))
    joined = 'sql = "SELECT n.id * 10 + (SELECT count(*) FROM t) AS id, n.name FROM stream(t) n"\nmode = "append"'
    assert run(joined) == [2, 3, 4, 5, 65]


def test_a_rollback_an_expired_snapshot_and_another_table_stop_the_step(catalog, table, run):
    table.append(rows(1))
    first = table.current_snapshot().snapshot_id
    table.append(rows(2))
    assert run(NEW) == [1, 2]
    table.manage_snapshots().rollback_to_snapshot(first).commit()
    table.append(rows(3))
    assert "rolled back" in run(NEW)
    assert run(NEW, "--start-at", "now") == [1, 2]
    table.append(rows(4))
    unread = table.current_snapshot().snapshot_id
    table.append(rows(5))
    table.maintenance.expire_snapshots().by_id(unread).commit()
    assert "have expired" in run(NEW)
    catalog.drop_table("db.t")
    catalog.create_table("db.t", rows(1).schema).append(rows(9))
    assert "made anew" in run(NEW)
    assert run(NEW, "--start-at", "beginning") == [1, 2, 9]


def test_a_job_that_keeps_running_gets_each_append(table, write_job, copy, tmp_path):
    table.append(rows(1))
    command = [PROGRAMS / "lake", "submit", "--deploy-mode", "local", "--trigger", "continuous", write_job(NEW)]
    with processes.server(command, tmp_path / "job.log", SECRET):
        for count in (1, 2, 3):
            processes.wait_for("the new row", lambda count=count: DeltaTable.is_deltatable(str(tmp_path / "w/db/copy"))
                               and sorted(copy().to_pyarrow_table()["id"].to_pylist()) == list(range(1, count + 1)))
            table.append(rows(count + 1))


def test_workers_apply_deletes_and_renamed_columns(table, write_job, copy, tmp_path):
    table.update_schema().rename_column("name", "old").commit()
    table.append(rows(1, 2, 3, 4).rename_columns(["id", "old"]))
    [task] = table.scan().plan_files()
    table.update_schema().rename_column("old", "name").commit()
    commit_deletes(table, {"file_path": [task.file.file_path], "pos": [0]}, ())
    commit_deletes(table, {"id": [3]}, ())
    table.append(rows(3, 5))
    options = ["--allow-local", f"{tmp_path},localhost", "--allow-secret", "CATALOG_SECRET"]
    with processes.Cluster(tmp_path / "cluster", memory="1g", programs=PROGRAMS, environment=SECRET, worker_options=options) as cluster:
        job = write_job(WHOLE)
        done = subprocess.run(cluster.command(job), capture_output=True, text=True, timeout=180)
        assert done.returncode == 0, done.stdout + done.stderr
        [run] = cluster.listed()
        assert cluster.get(f"/api/v1/applications/{run['id']}/stages"), "no worker has read the table"
    assert of_arrow(copy().to_pyarrow_table(), COLUMNS) == of_arrow(rows(2, 3, 4, 5), COLUMNS)
