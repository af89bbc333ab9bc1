"""Local times of far years, beside Python's zoneinfo."""
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import psycopg
import pytest
from project import PROGRAMS

import processes


@pytest.mark.parametrize("zone", ["Europe/Berlin", "Australia/Sydney"])
def test_clocks_change_in_far_years(project, zone):
    times = [datetime(year, 1, 1, 2, 30) + timedelta(days) for year in [2099, 2100, 2104, 2150, 9998] for days in range(365)]
    project.write("in.csv", "at,text\n" + "".join(f"{time},{time}\n" for time in times))
    project.job(f"""
        time_zone = "{zone}"
        [[source]]
        name = "s"
        format = "csv"
        path = "in.csv"
        schema = {{ at = "timestamp", text = "string" }}
        [[table]]
        name = "t"
        mode = "overwrite"
        sql = "SELECT s.at, CAST(text AS timestamp) AS parsed, hour(s.at) AS hour FROM s"
    """)
    project.run()
    instants = [time.replace(tzinfo=ZoneInfo(zone)).astimezone(UTC) for time in times]
    assert project.rows("t") == [(instant, instant, instant.astimezone(ZoneInfo(zone)).hour) for instant in instants]


def test_clocks_change_in_far_years_in_version_1(project):
    zone = ZoneInfo("Europe/Berlin")
    times = [datetime(year, 1, 1, hour, 30) + timedelta(days) for year in [2099, 2150] for days in range(365) for hour in (0, 3)]
    project.write("in.csv", "text\n" + "".join(f"{time}\n" for time in times))
    project.job(f"""
        [[source]]
        name = "s"
        format = "csv"
        path = "in.csv"
        schema = {{ text = "string" }}
        [[table]]
        name = "t"
        mode = "overwrite"
        sql = '''SELECT m, date_part('hour', m) AS h, CAST(m AS date) AS d, date_trunc('day', m) AS midnight, to_local_time(m) AS l,
                        (text || 'Z') AT TIME ZONE '{zone}' AS named
                 FROM (SELECT text, CAST(text AS timestamp) AT TIME ZONE '{zone}' AS m FROM s)'''
    """)
    project.write("job.toml", (project.folder / "job.toml").read_text().replace("version = 2", "version = 1"))
    project.run()
    assert project.rows("t") == [(time.replace(tzinfo=zone), time.hour, time.date(), time.replace(hour=0, minute=0, tzinfo=zone), time,
                                  time.replace(tzinfo=UTC)) for time in times]


def test_clocks_change_in_far_years_for_clients_of_postgresql(project, database):
    query = "SELECT {}(t AS timestamptz) FROM (VALUES ('2150-07-01 12:00:00'), ('2150-07-01 12:00:00Z'), ('2026-03-29 02:30:00')) AS v(t)"
    project.path("t").mkdir(parents=True)
    with processes.Gateway(project.folder, project.folder / "warehouse", programs=PROGRAMS) as gateway:
        with psycopg.connect(f"postgres://ann@{gateway.ports['postgres']}", autocommit=True) as lake:
            for server in (lake, database):
                server.execute("SET TIME ZONE 'Europe/Berlin'")
            expected = database.execute(query.format("CAST")).fetchall()
            assert lake.execute(query.format("TRY_CAST")).fetchall() == expected
            epochs = "SELECT to_timestamp(n), to_timestamp(n)::date, to_timestamp(0), to_timestamp(1.5) FROM (VALUES (1782860400)) AS v(n)"
            assert lake.execute(epochs).fetchall() == database.execute(epochs).fetchall()
            others = "SELECT to_timestamp('2150-07-01 12:00:00'), to_date('2150-07-01 00:30:00'::timestamptz), TRY_CAST('x' AS timestamptz)"
            assert lake.execute(others).fetchone() == (expected[0][0], expected[0][0].date(), None)
