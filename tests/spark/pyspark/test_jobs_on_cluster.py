"""A program that a job.toml names, under the masters: schedules, backfills, stored code, and retries after losses."""
import http.server
import json
import os
import queue
import re
import signal
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request

import processes
import pytest
from conftest import PROGRAMS
from processes import wait_for
from program_jobs import TOGETHER, Project

SUBMISSION = "5d6c1f0e-8a1b-4c55-9d7e-2f3a4b5c6d7e"
KEY = "key-in-the-code"
# The first attempt notes its processes after its writes, and waits.
PAUSE = """
    if not os.path.exists(f"{LANDING}/paused"):
        with open(f"{LANDING}/pausing", "w") as file:
            print(os.getpid(), os.getppid(), file=file)
        os.rename(f"{LANDING}/pausing", f"{LANDING}/paused")
        __import__("signal").pause()
"""


def start(folder, **options):
    return processes.Cluster(folder, **{"workers": 1, "memory": "4g", "cores": 2, "programs": PROGRAMS, **options},
                             worker_options=["--allow-local", "*", "--python", sys.executable])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with start(tmp_path_factory.mktemp("cluster")) as started:
        yield started


@pytest.fixture
def project(tmp_path, run):
    return Project(tmp_path, run)


def paused(project):
    wait_for("the program's pause", (project.folder / "paused").exists, 120)
    return list(map(int, (project.folder / "paused").read_text().split()))


def test_a_backfill_runs_each_day_once_and_starts_the_jobs_that_wait(cluster, project):
    path = project.layers(more='loaded = { type = "date", default = "today" }')
    project.land("2026-03-02", "3,5\n")
    for name, schedule, reads in [("after", f'after = ["{project.name}"]', ""), ("changed", 'when = "table changed"', '"gold.days"')]:
        waiting = project.job(f'spark.table("gold.days").write.format("delta").mode("overwrite").saveAsTable("{name}")',
                           program=f"reads = [{reads}]", more=f"[schedule]\n{schedule}", file=name, name=name)
        project.answer("submit", "--master", cluster.url, "--schedule", waiting)
        (project.folder / f"{name}.py").unlink()
    for _ in range(2):
        project.submit("--master", cluster.url, "--backfill", "day=2026-03-01..2026-03-02")
        path.write_text(path.read_text().replace('"today"', '"yesterday"'))
    assert project.counts() == [3, 3, 2]
    for name in ("after", "changed"):
        wait_for(f"the job {name}", lambda name=name: project.rows(name) == [("2026-03-01", 30), ("2026-03-02", 5)], 120)
        project.answer("submit", "--master", cluster.url, "--unschedule", name)


def test_runs_do_not_overlap_and_a_submission_id_runs_once(cluster, project):
    path = project.layers(code=PAUSE)
    driver = cluster.detached(path, "--submission-id", SUBMISSION)
    program, _ = paused(project)
    assert project.counts() == [0, 0, 0]
    assert project.lake("submit", "--master", cluster.url, "--deploy-mode", "client", path).returncode == 4
    os.kill(program, signal.SIGKILL)
    assert project.submit("--master", cluster.url, "--submission-id", SUBMISSION)["driver_id"] == driver
    assert (cluster.ended(driver)["attempt"], project.counts()) == (2, [2, 2, 1])


@pytest.mark.parametrize("victim", [0, 1], ids=["program", "driver"])
def test_a_program_that_commits_as_it_goes_is_not_repeated_after_its_first_write(cluster, project, victim):
    driver = cluster.detached(project.layers(job="", code=PAUSE))
    os.kill(paused(project)[victim], signal.SIGKILL)
    assert (cluster.ended(driver)["failure"]["code"], project.counts()) == ("program-not-repeatable", [2, 2, 1])


def test_a_driver_that_dies_around_the_publication_doubles_nothing(project, tmp_path):
    """The last attempt dies with the permit, and the driver that settles it dies when it has published."""
    points = ["program-before-permit", "program-after-permit", "program-after-record"]
    environment = {"LAKE_FAULT_POINTS": ",".join(f"{point}=kill" for point in points), "LAKE_FAULT_DIR": str(tmp_path)}
    path = project.layers(job=f"{TOGETHER}\nmax_attempts = 2", code='print(1, file=open(f"{LANDING}/launches", "a"))')
    with start(tmp_path / "cluster", environment=environment) as cluster:
        status = cluster.ended(cluster.detached(path))
    assert all((tmp_path / f"{point}.1").exists() for point in points)
    assert (status["state"], status["attempt"], project.counts()) == ("FINISHED", 3, [2, 2, 1]), status
    assert (tmp_path / "launches").read_text().split() == ["1", "1"]


def test_the_code_of_a_schedule_outlives_a_lost_master_and_a_restart_and_is_not_in_the_log(project, tmp_path):
    (tmp_path / "rules").mkdir()
    (tmp_path / "rules/keys.py").write_text(f"KEY = '{KEY}'")
    path = project.layers(program='files = ["rules"]', more='[schedule]\ncron = "0 5 29 2 *"', code="import rules.keys")
    with start(tmp_path / "cluster", masters=3) as cluster:
        project.answer("submit", "--master", cluster.url, "--schedule", path)
        (tmp_path / "rules/keys.py").unlink()
        lost = cluster.leader()
        for master in cluster.masters:
            master.kill()
        for at in {0, 1, 2} - {lost}:
            cluster.start_master(at)
        leader = cluster.leader(other_than=lost)
        url = f"http://127.0.0.1:{cluster.ports[leader][1]}/api/v1/schedules/{project.name}/run"
        urllib.request.urlopen(urllib.request.Request(url, b"{}", {"Content-Type": "application/json"}), timeout=30).close()
        wait_for("the run", lambda: project.counts() == [2, 2, 1], 120)
    holders = [file for file in cluster.folder.glob("master-*/**/*") if file.is_file() and KEY.encode() in file.read_bytes()]
    assert len(holders) >= 2 and {file.parent.name for file in holders} == {"programs"}, holders


def test_a_secret_among_the_settings_is_refused(cluster, project):
    project.job("", program='conf = { "spark.hadoop.fs.s3a.secret.key" = "hunter2" }')
    done = project.lake("submit", "--master", cluster.url, "--output", "json", "job.toml")
    assert done.returncode == 2 and "env" in done.stdout + done.stderr and "hunter2" not in done.stdout + done.stderr


def test_the_arguments_of_a_plain_program_stay_out_of_its_failure(cluster, project):
    (project.folder / "plain.py").write_text("import sys\nint(sys.argv[1])")
    done = project.lake("submit", "--master", cluster.url, "--deploy-mode", "cluster", "plain.py", "hunter2")
    assert "ValueError at plain.py:2: " in done.stderr and "<argument 1>" in done.stderr, done.stderr
    log = (cluster.folder / "master-0/raft.redb").read_bytes()
    assert b"<argument 1>" in log and b"hunter2" not in log


def test_an_alert_has_the_exception_and_openlineage_the_tables(project, tmp_path):
    messages = queue.Queue()

    class Chat(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            messages.put(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(204)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Chat) as chat:
        threading.Thread(target=chat.serve_forever, daemon=True).start()
        (tmp_path / "chat").write_text(f"http://127.0.0.1:{chat.server_port}/")
        with start(tmp_path / "cluster", master_options=["--alert-url-file", tmp_path / "chat"],
                   environment={"LAKE_OPENLINEAGE_FILE": str(tmp_path / "lineage")}) as cluster:
            cluster.submit(project.layers())
            cluster.ended(cluster.detached(project.job("raise ValueError('no such shop')")))
            assert "ValueError at job.py:8: no such shop" in messages.get(timeout=90)
        chat.shutdown()
    events = [json.loads(line) for line in (tmp_path / "lineage").read_text().splitlines()]
    assert [len(event["outputs"]) for event in events if event["eventType"] == "COMPLETE"] == [3]


def test_a_backfill_by_the_form_of_a_scheduled_job_leaves_out_the_scheduled_day(cluster, project):
    project.land("2026-03-02", "3,5\n")
    project.answer("submit", "--master", cluster.url, "--schedule", project.layers(more='[schedule]\ncron = "0 5 29 2 *"'))
    site = f"http://127.0.0.1:{cluster.ports[0][1]}"
    urllib.request.urlopen(urllib.request.Request(f"{site}/api/v1/schedules/{project.name}/run", b"{}",
                                                  {"Content-Type": "application/json"}), timeout=30).close()

    def page():
        with urllib.request.urlopen(f"{site}/jobs/{project.name}", timeout=30) as answer:
            return answer.read().decode()

    def backfill(values):
        wait_for("the form", lambda: "Backfill</button>" in page(), 120)
        action, field, token = re.search(r'action="([^"]+/again)"[^>]*><input type="hidden" name="(\w+)" value="([^"]+)"', page()).groups()
        form = urllib.parse.urlencode({field: token, "backfill": "day", "values": values}).encode()
        urllib.request.urlopen(urllib.request.Request(site + action, form, {"Origin": site}), timeout=30).close()

    with pytest.raises(urllib.error.HTTPError, match="400"):
        backfill("2026-03-02,soon")
    for skipped in (1, 3):
        backfill("2026-03-01..2026-03-02")
        wait_for("the runs", lambda skipped=skipped: re.search(r"<b>2 / 2</b>", html := page()) and html.count(">It was skipped") == skipped, 120)
        assert project.counts() == [3, 3, 2]


def test_a_repeatable_program_starts_again_and_a_new_submission_id_repeats_a_backfill(cluster, project):
    driver = cluster.detached(project.layers(job="", program="repeatable = true", code=PAUSE))
    os.kill(paused(project)[0], signal.SIGKILL)
    assert (cluster.ended(driver)["state"], project.counts()[0]) == ("FINISHED", 4)
    for options, rows in [([], 4), (["--submission-id", SUBMISSION], 6), (["--submission-id", SUBMISSION], 6)]:
        project.submit("--master", cluster.url, "--backfill", "day=2026-03-01..2026-03-01", *options)
        assert project.counts()[0] == rows


@pytest.mark.parametrize("job, format_name, folder", [
    (TOGETHER, "delta", "os.path.dirname(os.path.realpath(__file__))"), ("", "delta", "'.'"), ("", "csv", "os.path.expanduser('~')")])
def test_a_run_fails_that_leaves_its_output_in_a_folder_of_the_worker(cluster, project, job, format_name, folder):
    write = f"""
        out = os.path.join({folder}, "data/out")
        spark.range(3).write.format("{format_name}").save(out)
        append(spark.read.format("{format_name}").load(out), "gold.copy")
    """
    project.job(write, job=job)
    done = project.lake("submit", "--master", cluster.url, "job.toml")
    assert done.returncode == 2 and re.search("program-output.*data/out.*local:///", done.stdout + done.stderr, re.DOTALL), done
    assert len(project.rows("gold.copy")) == (0 if job else 3)
    if not job:
        project.job(write + "    __import__('shutil').rmtree(out)\n", job=job)
        project.submit("--master", cluster.url)
