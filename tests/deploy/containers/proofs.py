"""What must hold of the stack in containers (order.py has the order)."""
import decimal
import json
import re
import subprocess
import time

import bases
from both import check_visits
from stack import MASTERS, PROJECT, ROOT, expect, run, wait_for

CUSTOMERS = "/jobs/customers/job.toml"
# The same answer in PostgreSQL, of the rows that the job reads: an oracle that shares nothing with us.
CUSTOMERS_BY_COUNTRY = """
    SELECT coalesce(nullif(upper(trim(country)), ''), 'unknown') AS country, count(*), sum(coalesce(credit_limit, 0))
    FROM (SELECT DISTINCT ON (customer_id) * FROM customers ORDER BY customer_id, updated_at DESC, row_id DESC) AS latest
    WHERE lower(trim(email)) LIKE '%_@_%'
    GROUP BY 1
"""
# What the runtime image may be, with its programs stripped, as scripts/image always has them. Code that is not optimised is
# larger: nobody ships it, but it must not grow unseen either.
IMAGE_LIMIT_MB = 250
UNOPTIMISED_LIMIT_MB = 480
# What Python and PySpark's client add to both.
PYTHON_LIMIT_MB = 450
# Steps one after another, each a join of some millions of pairs: long enough for something to happen in the middle. Programs
# that are not optimised take as long for an eighth of the pairs.
STEPS = 8
KEYS = 50
UNOPTIMISED_KEYS = 400
LONG_JOB = """
[job]
name = "pairs"
[warehouse]
root = "s3://lakehouse/pairs"
[connection.crm]
kind = "postgres"
url = { env = "CRM_URL" }
[[source]]
name = "crm_usage"
connection = "crm"
table = "public.usage"
partition_by = "usage_id"
partitions = 4
[[table]]
name = "bronze.usage"
from = "crm_usage"
mode = "overwrite"
"""
LONG_STEP = """
[[table]]
name = "gold.pairs_{number}"
mode = "overwrite"
sql = '''
SELECT a.customer_id % 100 AS bucket, count(*) AS pairs, sum(a.megabytes + b.megabytes) AS megabytes
FROM bronze.usage AS a
JOIN bronze.usage AS b ON a.customer_id % {keys} = b.customer_id % {keys}
{after}
GROUP BY a.customer_id % 100
'''
"""
PAIRS = """
    SELECT u.customer_id % 100, sum(k.rows), sum(u.megabytes * k.rows + k.megabytes)
    FROM usage AS u
    JOIN (SELECT customer_id % {keys} AS key, count(*) AS rows, sum(megabytes) AS megabytes FROM usage GROUP BY 1) AS k
      ON k.key = u.customer_id % {keys}
    GROUP BY 1
"""


def build_images(stack):
    """Images are built, of Debian's packages and the programs of this host"""
    begun = time.monotonic()
    bases.make(stack.environment)
    made = time.monotonic() - begun
    answer = stack.script("image", stack.programs)
    for program in ("lake-master", "lake-worker", "lake-gateway", "lake-submit", "spark-submit"):
        run("docker", "run", "--rm", "--read-only", "--network", "none", stack.environment["LAKE_IMAGE"], program, "--version")
    for name in ("master", "worker", "submit"):
        run("docker", "run", "--rm", "--read-only", "--network", "none", stack.environment["LAKE_IMAGE"], "lake", name, "--version")
    who = run("docker", "run", "--rm", stack.environment["LAKE_IMAGE"], "id", "-u").stdout.strip()
    expect("user of the image", who, "10001")
    for name in ("LICENSE", "SECURITY.md"):
        text = run("docker", "run", "--rm", stack.environment["LAKE_IMAGE"], "cat", f"/usr/share/doc/lake/{name}").stdout
        expect(f"{name} of the image", text, (ROOT / name).read_text())
    bill = run("docker", "run", "--rm", stack.environment["LAKE_IMAGE"], "cat", "/usr/share/doc/lake/sbom.spdx.json").stdout
    packages = {package["name"] for package in json.loads(bill)["packages"]}
    if not {"lake", "lake-master", "lake-worker", "lake-client", "datafusion", "deltalake-core", "tokio"} <= packages:
        raise SystemExit(f"the bill of materials lacks programs or their largest parts: it has {len(packages)} packages")
    python = megabytes(bases.PYTHON) - megabytes("debian:bookworm-slim")
    if python > PYTHON_LIMIT_MB:
        raise SystemExit(f"Python adds {python:.0f} MB to the image: expected at most {PYTHON_LIMIT_MB} MB")
    size = megabytes(stack.environment["LAKE_IMAGE"]) - python
    limit = UNOPTIMISED_LIMIT_MB if stack.programs.name == "debug" else IMAGE_LIMIT_MB
    if size > limit:
        raise SystemExit(f"the runtime image has {size:.0f} MB without Python: expected at most {limit} MB\n{answer.stdout}")
    return [f"bases {made:.0f} s", *answer.stdout.splitlines()[:-1]]


def megabytes(image):
    return int(run("docker", "image", "inspect", "--format", "{{.Size}}", image).stdout) / 1e6


def come_up(stack):
    """One command brings up the core, and the customers job runs from the submitter to FINISHED"""
    begun = time.monotonic()
    printed = stack.script("up", "--workers", "2").stderr
    up = time.monotonic() - begun
    expect("warnings of secrets", [line for line in printed.splitlines() if "secret file" in line], [])
    expect(f"the masters' address in {printed}", f"lake://{stack.address('master-1', 7077)} " in printed, True)
    idle = memory(stack)
    stack.submit(CUSTOMERS)
    yield f"cold `up` {up:.1f} s, first job FINISHED after {time.monotonic() - begun:.1f} s"
    refused = run("docker", "exec", stack.container("submitter"), "env", "--unset", "LAKE_TOKEN_FILE", "lake-submit", "--list",
                  check=False)
    expect("a client without a token", "denied/plain-call" in refused.stderr, True)
    yield f"idle memory of the core: {sum(idle.values()):.0f} MiB, of it masters and workers " \
          f"{sum(size for name, size in idle.items() if 'master' in name or 'worker' in name):.0f} MiB"
    check_customers(stack)


def run_python(stack):
    """spark-submit runs a PySpark program in the submitter's container, and on a worker"""
    for mode in "client", "cluster":
        done = run("docker", "exec", stack.container("submitter"), "spark-submit", "--deploy-mode", mode, "--name", mode,
                   "--conf", "spark.standalone.submit.waitAppCompletion=true", "--conf", "spark.lake.clusterAbove=0",
                   "/jobs/pyspark/visits.py", f"s3a://lakehouse/{mode}")
        log = stack.submit("--logs", re.search(r"driver-[\d-]+", done.stderr)[0]).stdout if mode == "cluster" else done.stderr
        expect(f"warnings in {mode} mode", [line for line in log.splitlines() if "WARN" in line], [])
        check_visits(stack, f"s3://lakehouse/{mode}")


def memory(stack):
    """MiB of each container."""
    factors = {"B": 2**-20, "KiB": 2**-10, "MiB": 1, "GiB": 2**10}
    names = run("docker", "ps", "--format", "{{.Names}}", "--filter", f"label=com.docker.compose.project={PROJECT}")
    lines = run("docker", "stats", "--no-stream", "--format", "{{.Name}} {{.MemUsage}}", *names.stdout.split()).stdout
    found = {}
    for line in lines.splitlines():
        name, used = line.split()[:2]
        number, unit = re.fullmatch(r"([0-9.]+)([A-Za-z]+)", used).groups()
        found[name] = float(number) * factors[unit]
    return found


def check_customers(stack):
    rows, version = stack.table("s3://lakehouse/gold/customers_by_country")
    found = sorted((row["country"], str(row["customers"]), row["credit_limit"]) for row in rows.to_pylist())
    expected = [(country, count, decimal.Decimal(limit)) for country, count, limit in stack.psql(CUSTOMERS_BY_COUNTRY)]
    expect("gold.customers_by_country", found, expected)
    return version


def ask_the_gateway(stack):
    """psql reads a gold table through the gateway, and nothing without the password"""
    printed = stack.script("up", "--workers", "2", "--with", "gateway").stderr
    expect(f"PySpark's address in {printed}", f"sc://localhost:{stack.address('gateway', 15002).partition(':')[2]}/" in printed, True)
    client = ["psql", "--host", "gateway", "--username", "lake", "--dbname", "lake", "--no-password", "-AtF", "|",
              "-c", "SELECT country, customers, credit_limit FROM gold.customers_by_country"]
    refused = run("docker", "exec", stack.container("postgres"), *client, check=False)
    if refused.returncode == 0 or "password" not in refused.stderr:
        raise SystemExit(f"the gateway answers without a password: {refused.returncode}: {refused.stderr}")
    answer = run("docker", "exec", "--env", "PGPASSWORD=lake-local-password", stack.container("postgres"), *client)
    rows = [line.split("|") for line in answer.stdout.splitlines()]
    expected = [(country, count, decimal.Decimal(limit)) for country, count, limit in stack.psql(CUSTOMERS_BY_COUNTRY)]
    expect("rows of the gateway", sorted((country, count, decimal.Decimal(limit)) for country, count, limit in rows), expected)
    return [f"{len(rows)} rows"]


def run_the_shop(stack):
    """A day that is run again gives the same table again, and the gateway has it"""
    tables = []
    for _ in range(2):
        stack.submit("--param", "ds=2026-09-01", "/jobs/shop/job.toml")
        tables.append(stack.table("s3://lakehouse/gold/daily_sales"))
    stack.submit("--param", "ds=2026-09-02", "/jobs/shop/job.toml")
    both, _ = stack.table("s3://lakehouse/gold/daily_sales")
    (first, version), (again, later) = [(sorted(map(str, rows.to_pylist())), version) for rows, version in tables]
    expect("the day's rows after it was run again", again, first)
    days = {str(row["ordered_on"]) for row in both.to_pylist()}
    expect("days after another one was run", days, {"2026-09-01", "2026-09-02"})
    stack.script("up", "--with", "gateway")
    counted = run("docker", "exec", stack.container("postgres"), "psql", "postgresql://lake:lake-local-password@gateway/lake",
                  "-Atc", "SELECT count(*) FROM gold.daily_sales")
    expect("rows in the gateway", int(counted.stdout), both.num_rows)
    return [f"{len(first)} rows, versions {version} and {later}"]


def keys(stack):
    return UNOPTIMISED_KEYS if stack.programs.name == "debug" else KEYS


def write_long_job(stack):
    after = "CROSS JOIN (SELECT count(*) AS rows FROM gold.pairs_{}) AS before"
    steps = [LONG_STEP.format(number=number, keys=keys(stack), after=after.format(number - 1) if number > 1 else "")
             for number in range(1, STEPS + 1)]
    # The container's root is read-only: through its standard input into the one place that is not.
    command = ["docker", "exec", "-i", stack.container("submitter"), "sh", "-c", "cat >/tmp/pairs.toml"]
    subprocess.run(command, input=LONG_JOB + "".join(steps), text=True, check=True)


def start_long_job(stack):
    write_long_job(stack)
    job = stack.start_job("/tmp/pairs.toml")
    job.wait_until_in_the_middle()
    return job


def check_pairs(stack):
    expected = stack.psql(PAIRS.format(keys=keys(stack)))
    for number in range(1, STEPS + 1):
        rows, _ = stack.table(f"s3://lakehouse/pairs/gold/pairs_{number}")
        found = sorted(tuple(str(value) for value in row.values()) for row in rows.to_pylist())
        expect(f"gold.pairs_{number}", found, expected)


def kill_the_leader(stack):
    """The leading master's container is killed in mid-job: the job is FINISHED, its rows are right"""
    job = start_long_job(stack)
    service, container = stack.wait_for_leader()
    run("docker", "kill", container)
    begun = time.monotonic()
    others = [other for other in MASTERS if other != service]
    successor, _ = stack.wait_for_leader(others)
    led = time.monotonic() - begun
    status = job.finish()
    check_pairs(stack)
    run("docker", "start", container)
    stack.wait_until_ready(container)
    return [f"{service} was killed, {successor} leads after {led:.1f} s; {took(status)}"]


def kill_a_worker(stack):
    """The container of the worker that has the driver is killed in mid-job: FINISHED, rows right"""
    job = start_long_job(stack)
    name = stack.status(job.id)["worker_address"].partition(":")[0]
    victim = next(container for container in stack.containers("worker") if container.startswith(name))
    run("docker", "kill", victim)
    status = job.finish()
    check_pairs(stack)
    if status["attempt"] < 2:
        raise SystemExit(f"the driver of the killed worker was not started again: attempt {status['attempt']}")
    run("docker", "start", victim)
    stack.wait_for_workers(2)
    return [f"attempt {status['attempt']}, {took(status)}"]


def took(status):
    return f"{(status['ended_at_ms'] - status['submitted_at_ms']) / 1000:.1f} s from submission to end"


def cut_off_the_leader(stack):
    """The leading master is cut off its network in mid-job, and healed: FINISHED, rows right, a group of three again"""
    job = start_long_job(stack)
    service, container = stack.wait_for_leader()
    network = f"{PROJECT}_default"
    run("docker", "network", "disconnect", network, container)
    others = [other for other in MASTERS if other != service]
    successor, _ = stack.wait_for_leader(others)
    wait_for(f"{service} to see that it is alone", lambda: not stack.ready(container))
    status = job.finish()
    check_pairs(stack)
    run("docker", "network", "connect", "--alias", service, "--alias", "master", network, container)
    wait_for(f"{service} to follow", lambda: stack.ready(container) in ("follower", "leader"))
    members = run("docker", "exec", container, "lake-master", "members", "list", "--master", "lake://master:7077").stdout
    expect("masters in the group", len(re.findall(r"master-[123]:7077", members)), 3)
    return [f"{service} was cut off, {successor} led; {took(status)}"]


def scale(stack):
    """Four workers instead of two"""
    stack.script("up", "--workers", "4")
    stack.wait_for_workers(4)
    stack.script("up")
    expect("workers after an up without their number", len(stack.containers("worker")), 4)
    stack.submit(CUSTOMERS)
    check_customers(stack)


def restart_one_by_one(stack):
    """Masters and workers are restarted one after the other while a job runs: one attempt, rows right"""
    job = start_long_job(stack)
    for service in MASTERS:
        container = stack.container(service)
        run("docker", "restart", "--time", "30", container)
        stack.wait_until_ready(container)
    for container in stack.containers("worker"):
        run("docker", "stop", "--time", "90", container)
        run("docker", "start", container)
        stack.wait_until_ready(container)
    status = job.finish()
    check_pairs(stack)
    expect("attempts of the driver", status["attempt"], 1)
    return [took(status)]


def keep_data(stack):
    """`down` and `up` keep tables, PostgreSQL and what the masters have accepted; `deploy` again is harmless"""
    before = check_customers(stack)
    runs = stack.submit("--output", "json", "--list").stdout
    drivers = set(re.findall(r"driver-[0-9-]+", runs))
    stack.script("down")
    expect("containers after down", stack.containers("master-1", everything=True), [])
    stack.script("up")
    expect("version of the gold table after down and up", check_customers(stack), before)
    kept = set(re.findall(r"driver-[0-9-]+", stack.submit("--output", "json", "--list").stdout))
    if not drivers or not drivers <= kept:
        raise SystemExit(f"the masters have forgotten {sorted(drivers - kept)}")
    answer = stack.script("deploy")
    if "| DE " not in answer.stdout:
        raise SystemExit(f"deploy did not show the gold table: {answer.stdout}")
    expect("version of the gold table after deploy", check_customers(stack), before + 1)
    stack.script("clean")
    left = run("docker", "volume", "ls", "--quiet", "--filter", f"label=com.docker.compose.project={PROJECT}").stdout
    expect("volumes after clean", left, "")
    return [f"{len(drivers)} runs known"]
