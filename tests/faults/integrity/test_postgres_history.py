"""A position counts only in the history of the database that has given it out."""
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from test_postgres_drift import CONNECTION, source, step

import processes


@pytest.fixture
def server(project):
    """Its user's password is kept as MD5, as in databases that were upgraded."""
    with tempfile.TemporaryDirectory(prefix="lake-postgres-") as folder:
        with processes.Postgres(pathlib.Path(folder, "server"), "wal_level=logical", "password_encryption=md5") as server:
            rules = server.folder / "data/pg_hba.conf"
            rules.write_text("host all old 127.0.0.1/32 md5\n" + rules.read_text())
            server.sql("CREATE ROLE old LOGIN SUPERUSER PASSWORD 'pw'; CREATE TABLE t (id int PRIMARY KEY); SELECT pg_reload_conf()")
            project.environment |= {"DATABASE_URL": server.url.replace("lake@", "old@"), "PASSWORD": "pw"}
            project.job(CONNECTION + 'password = { env = "PASSWORD" }\n' + source("t") + step("t", "merge"))
            project.run()
            yield server


def follow(project, server, first, last, *options):
    server.sql(f"INSERT INTO t SELECT generate_series({first}, {last})")
    assert "copied again" not in project.run(*options)
    assert [str(id) for id, in project.rows("by_merge.t", "id")] == server.sql("SELECT id FROM t ORDER BY id").split()


def promote(server):
    (server.folder / "data/standby.signal").touch()
    server.start()
    assert server.sql("SELECT pg_promote()") == "t"


@pytest.mark.parametrize("start, cause", [(promote, "has branched off"), (processes.Postgres.start, "other transactions")])
def test_a_server_that_has_lost_what_was_read_is_refused_and_one_that_has_it_is_not(project, server, start, cause):
    data, backup = server.folder / "data", server.folder / "backup"
    follow(project, server, 1, 10)
    server.crash()
    start(server)
    follow(project, server, 11, 20)
    server.crash()
    subprocess.run(["cp", "-a", data, backup], check=True)
    server.start()
    follow(project, server, 21, 500)
    server.crash()
    shutil.rmtree(data)
    backup.rename(data)
    start(server)
    project.fails("source-gap")
    # The log grows beyond the stored position, and a run that fails must not move the slot there.
    server.sql("INSERT INTO t SELECT generate_series(1000, 9000)")
    for _ in range(2):
        assert cause in project.fails("source-gap")
    follow(project, server, 21, 30, "--full-refresh")
    follow(project, server, 31, 40)


def test_a_slot_that_was_made_again_and_a_database_that_has_moved_are_refused(project, server):
    slot = server.sql("SELECT slot_name FROM pg_replication_slots WHERE NOT temporary")
    server.sql(f"INSERT INTO t VALUES (0); SELECT pg_drop_replication_slot('{slot}')")
    server.sql(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')")
    project.fails("source-gap")
    server.sql("CREATE DATABASE postgres2 TEMPLATE postgres")
    project.environment["DATABASE_URL"] += "2"
    assert "another database" in project.fails("source-replaced")
