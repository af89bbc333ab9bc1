"""A user's own job in the stack: its files, its warehouse, a client on the host, and what is left of its run."""
import json
import os
import urllib.request
from typing import Any

from stack import Stack, run, wait_for

from waiting import expect

JOB = """
[job]
name = "{name}"
version = 2
[warehouse]
root = "{root}"
[[source]]
name = "landing"
format = "csv"
path = "{path}"
[[table]]
name = "gold.refunds"
from = "landing"
mode = "overwrite"
"""


def run_own_job(stack: Stack) -> None:
    """Jobs in the data folder read the files beside them, and only one with a relative root gets the stack's warehouse"""
    jobs = [("theirs", "warehouse", "s3://lakehouse"), ("mine", "s3://gold/mine", "s3://gold/mine")]
    for name, root, warehouse in jobs:
        folder = stack.scratch / "data" / name
        (folder / "data").mkdir(parents=True)
        (folder / "data/a.csv").write_text(f"owner,n\n{name},1\n")
        (folder / "job.toml").write_text(JOB.format(name=name, root=root, path="data/*.csv"))
        printed = stack.script("submit", folder / "job.toml").stderr
        expect(f"the warehouse in {printed}", f"writes to {warehouse}" in printed.splitlines(), True)
    for name, _, warehouse in jobs:
        expect(f"the table of {name}", stack.table(f"{warehouse}/gold/refunds")[0]["owner"].to_pylist(), [name])
    stack.submit("--dry-run", "/data/mine/job.toml")


def submit_from_the_host(stack: Stack) -> None:
    """The one published port serves a client on this host while another master leads"""
    while stack.wait_for_leader()[0] == "master-1":
        restart_leader(stack)
    job = stack.scratch / "host.toml"
    job.write_text(JOB.format(name="host", root="s3://gold/host", path="/data/mine/data/*.csv"))
    master = ["--master", f"lake://{stack.address('master-1', 7077)}"]
    environment = {**os.environ, "LAKE_TOKEN": stack.token("submit"), "AWS_ENDPOINT": f"http://{stack.address('s3', 9000)}",
                   "AWS_ACCESS_KEY_ID": "lake-local", "AWS_SECRET_ACCESS_KEY": "lake-local-secret", "AWS_REGION": "us-east-1",
                   "AWS_ALLOW_HTTP": "true"}
    run(stack.programs / "lake", "submit", *master, job, env=environment)
    expect("its table", stack.table("s3://gold/host/gold/refunds")[0]["owner"].to_pylist(), ["mine"])
    # Too large for a task's status, and this host does not know the names of the workers.
    answer = run(stack.programs / "lake", "sql", *master, "--cluster-above", "0", "--warehouse", "s3://gold/host", "--output", "csv",
                 "SELECT md5(concat(owner, id)) FROM gold.refunds, range(100000)", env=environment)
    expect("different lines of a large result", len(set(answer.stdout.splitlines())), 100_001)
    session = next(app for app in ask(stack, "applications") if app["name"] == "lake sql")
    expect("its queries on the workers", len(ask(stack, f"records/{session['app_id']}")["queries"]), 1)


def outlive_containers(stack: Stack) -> None:
    """Tables and queries on the pages outlive the leader, and a driver's log outlives `down` and `up`"""
    # An unchanged step runs no query.
    (stack.scratch / "data/mine/data/b.csv").write_text("owner,n\nmine,2\n")
    outcome = json.loads(stack.submit("--output", "json", "/data/mine/job.toml").stdout)
    paths = [f"records/{outcome['app_id']}", "tables"]

    def read_pages() -> list[Any]:
        # No master answers during an election.
        try:
            return [ask(stack, path) for path in paths]
        except OSError:
            return []
    wait_for("the run's record", lambda: ask(stack, paths[0])["origin"] == "history")
    # A driver still writes after its run has ended.
    log, before = stack.submit("--logs", outcome["driver_id"], "-f").stdout, wait_for("the pages", read_pages)
    expect("a log and queries", (bool(log), bool(before[0]["queries"])), (True, True))
    restart_leader(stack)
    wait_for("the same pages under another leader", lambda: read_pages() == before)
    stack.script("down")
    stack.script("up")
    expect("the log", stack.script("logs", outcome["driver_id"]).stdout, log)


def restart_leader(stack: Stack) -> None:
    _, container = stack.wait_for_leader()
    run("docker", "restart", container)
    stack.wait_until_ready(container)


def ask(stack: Stack, path: str) -> Any:
    request = urllib.request.Request(f"http://{stack.address('master-1', 8080)}/api/v1/{path}",
                                     headers={"Authorization": f"Bearer {stack.token('view')}"})
    with urllib.request.urlopen(request, timeout=30) as answer:
        return json.load(answer)
