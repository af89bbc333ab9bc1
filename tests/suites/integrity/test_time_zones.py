"""Local times of far years, beside Python's zoneinfo."""
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest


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
