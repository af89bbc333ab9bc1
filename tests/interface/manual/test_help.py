"""`lake help` of the real program."""
import os
import subprocess

from pages import Manual
from project import PROGRAMS


def lake_help(*words, **options):
    return subprocess.run([PROGRAMS / "lake", "help", *words], text=True, **{"capture_output": not options, **options})


def test_each_listed_topic_prints_the_page_with_its_title():
    rows = [line.split(maxsplit=1) for line in lake_help("topics").stdout.splitlines() if line.startswith("  ")]
    assert len(rows) == sum(line.startswith("| [") for line in Manual().read("docs/index.md").splitlines())
    for topic, title in rows:
        assert lake_help(topic).stdout.startswith(f"# {title}\n"), topic


def test_a_command_wins_over_the_page_of_its_name():
    assert "Usage: lake sql" in lake_help("sql").stdout
    assert lake_help("sql.md").stdout.startswith("# ")
    assert lake_help("docs/guides/merge.md#large-tables").stdout.startswith("## Large tables\n")


def test_other_words_lead_to_their_sections():
    done = lake_help("time", "travel")
    assert done.returncode == 2 and not done.stdout and "'lake help older-versions'" in done.stderr


def test_a_closed_pipe_is_no_error():
    reading, writing = os.pipe()
    os.close(reading)
    for words in ([], ["topics"], ["job-toml"]):
        done = lake_help(*words, stdout=writing, stderr=subprocess.PIPE)
        assert (done.returncode, done.stderr) == (0, "")
    os.close(writing)
