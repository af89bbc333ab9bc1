"""NULL in keys, and strings in sequence_by."""
import json
import random

import pytest

SEEDS = range(1)
SOURCE = """
[[source]]
name = "s"
format = "json"
path = "in/"
incremental = true
schema = { day = "int", device = "string", clicks = "int", at = "%s" }
"""


def table(name, mode, more=""):
    more += 'late = "fail"' if mode == "scd2" else ""
    return f'[[table]]\nname = "{name}"\nfrom = "s"\nmode = "{mode}"\nkeys = ["day", "device"]\nsequence_by = "at"\n{more}\n'


def arrive(project, number, rows):
    lines = (json.dumps(dict(zip(["day", "device", "clicks", "at"], row, strict=True))) for row in rows)
    project.write(f"in/{number}.json", "\n".join(lines))


def test_null_matches_null_in_any_history(project, seed):
    match = 'null_keys = "match"\ndelete_when = "clicks = 0"\n'
    feed = 'properties = { "delta.enableDeletionVectors" = true, "delta.enableChangeDataFeed" = true }'
    project.job(SOURCE % "int" + table("plain", "merge", match) + table("parts", "merge", match + 'partition_by = ["device"]')
                + table("fed", "merge", match + feed) + table("history", "scd2", match) + """
[[table]]
name = "totals"
mode = "merge"
keys = ["device"]
null_keys = "match"
refresh = "incremental"
sql = "SELECT device, count(*) AS n FROM fed GROUP BY device"
""")
    choices = random.Random(seed)
    keys = [(day, device) for day in [None, *range(8)] for device in [None, "phone", "tv"]]
    # Few rows are joined with the table, and the bounds of their keys skip files. At last the group of NULL goes.
    batches = [dict.fromkeys(keys, 1), {(None, None): 2, (100, "watch"): 2},
               {key: choices.randrange(3) for key in choices.sample(keys, 8)}, {key: 0 for key in keys if key[1] is None}]
    expected = {}
    for number, batch in enumerate(batches):
        arrive(project, number, [(*key, clicks, number) for key, clicks in batch.items()])
        project.run()
        expected = {key: clicks for key, clicks in (expected | batch).items() if clicks}
        rows = sorted(((*key, clicks) for key, clicks in expected.items()), key=repr)
        for name in ["plain", "parts", "fed"]:
            assert sorted(project.rows(name, "day, device, clicks"), key=repr) == rows, (name, number)
        versions = project.rows("history", "day, device, clicks, valid_to")
        assert sorted((row[:3] for row in versions if row[3] is None), key=repr) == rows
        devices = [device for _, device in expected]
        assert sorted(project.rows("totals", "device, n"), key=repr) == sorted({(d, devices.count(d)) for d in devices}, key=repr)


def test_null_in_a_key_is_refused_unless_the_job_asks(project):
    project.job(SOURCE % "int" + table("t", "merge"))
    arrive(project, 0, [(1, None, 1, 1)])
    assert 'null_keys = "match"' in project.fails("merge-null")
    project.job(SOURCE % "int" + table("t", "merge", 'null_keys = "match"'))
    arrive(project, 1, [(1, "tv", 1, None)])
    assert "at = NULL" in project.fails("merge-null")


@pytest.mark.parametrize("mode", ["merge", "scd2"])
def test_dates_that_sort_wrongly_as_strings_are_refused(project, mode):
    project.job(SOURCE % "string" + table("t", mode))
    arrive(project, 0, [(1, "tv", 1, "30.11.2026"), (1, "tv", 2, "01.12.2026")])
    assert "'30.11.2026' would count as newer than '01.12.2026'" in project.fails("sequence-order")


def test_a_string_sequence_is_warned_of_until_it_would_lose_a_row(project):
    project.job(SOURCE % "string" + table("t", "merge"))
    arrive(project, 0, [(1, "tv", 1, "8"), (1, "tv", 2, "9"), (2, "tv", 3, "10")])
    assert "column 'at' of sequence_by is a string" in project.run()
    arrive(project, 1, [(1, "tv", 4, "10")])
    project.fails("sequence-order")
    assert project.rows("t", "day, clicks") == [(1, 2), (2, 3)]
