"""Pages about masters and workers."""
import json

from reader import Reader
from surroundings import expect_at_end, make_certificate, small_job, sql, start_cluster, start_master, start_s3

PEERS = "--peers 1@h1:7077,2@h2:7077,3@h3:7077"


def expect_text(printed: str, text: str) -> None:
    assert text in printed.lower(), printed


def page_alerts(reader: Reader) -> None:
    reader.write("/etc/lake/alert-url", "http://localhost:9/chat\n")
    reader.environment["ALERT_SALES"] = "http://localhost:9/sales"
    small_job(reader)
    reader.checks.append(lambda: reader.write("job.toml", reader.sh("cat job.toml") + reader.toml(0)))
    reader.checks.append(lambda: reader.sh("lake submit --no-wait job.toml"))


def page_assets(reader: Reader) -> None:
    small_job(reader, "/jobs/orders/job.toml")
    reader.checks.append(lambda: expect_text(reader.sh("cat /jobs/orders/plan.json"), "silver.orders"))


def page_deploy(reader: Reader) -> None:
    small_job(reader)
    reader.before("--id 1", lambda: reader.sh("cp secrets/master.json secrets/worker.token ."))
    # A worker on another host gets no local files.
    start_s3(reader, "lake")
    reader.sh("sed -i 's|\"warehouse\"|\"s3://lake\"|' job.toml")
    expect_at_end(reader, "SELECT * FROM silver.orders", "1", "s3://lake")


def page_sizing(reader: Reader) -> None:
    start_master(reader)
    # A worker refuses to offer much more than its host has.
    reader.examples["--cores 8 --memory 16g"] = "--cores 2 --memory 2g"


def page_troubleshooting(reader: Reader) -> None:
    small_job(reader)
    start_cluster(reader)
    reader.examples[" ID "] = f" {json.loads(reader.sh('lake submit --output json job.toml'))['app_id']} "


def page_operations(reader: Reader) -> None:
    reader.sh("lake master init secrets; LAKE_TOKEN_FILE=secrets/admin.token")
    for number in (1, 2, 3):
        reader.sh(f"lake master --id {number} --host h{number} --data-dir master{number} {PEERS} --secrets-file secrets/master.json")
    reader.sh("lake worker --cores 1 --token-file secrets/worker.token lake://h1:7077,h2:7077,h3:7077")
    workers = [word for word in reader.sh("lake submit --list").split() if word.startswith("worker-")]
    reader.examples["worker-20261121093012-h1-7078"] = workers[0]
    reader.before("members list", lambda: reader.stop("worker"))
    reader.before("--id 4", lambda: reader.sh("lake submit token create --role master >master.token"))
    reader.checks.append(lambda: expect_text(reader.sh("lake master members list --master lake://h1:7077"), "h4:7077"))
    # The master that is removed may end by itself.
    reader.daemons.pop(1)


def page_console(reader: Reader) -> None:
    start_s3(reader, "lake")

    def prepare_hosts() -> None:
        reader.stop()
        make_certificate(reader, "g1.crt", "g1.key")
        reader.sh("lake gateway user ann >users")

    reader.before("--tls-cert", prepare_hosts)


def page_pools(reader: Reader) -> None:
    reader.write("pools.toml", reader.toml(0))
    start_master(reader, "--pools-file pools.toml")


def page_security(reader: Reader) -> None:
    small_job(reader)
    start_s3(reader, "lakehouse")
    make_certificate(reader, "h1.pem", "h1.key")
    sql(reader, "CREATE TABLE hr.salaries AS SELECT 1 AS id, 'Ann' AS name, 'de' AS country")
    sql(reader, "CREATE TABLE bronze.orders AS SELECT 1 AS id; GRANT SELECT ON bronze.orders TO airflow", "s3://lakehouse/warehouse")
    reader.write("/etc/lake/profiles.toml", reader.toml(0))
    for name in ("s3-id", "s3-key", "crm"):
        reader.write(f"/run/secrets/{name}", "secret\n")

    def new_cluster() -> None:
        reader.stop()
        reader.sh("rm -rf lake-master-data; unset LAKE_TOKEN_FILE")

    def whole_group() -> None:
        for number in (2, 3):
            reader.sh(f"lake master --id {number} --host h{number} --data-dir master{number} {PEERS} --secrets-file secrets/master.json")
        reader.environment["LAKE_TOKEN_FILE"] = "secrets/admin.token"
        # The first leader enters the keys of the file into the replicated log.
        reader.sh("until lake submit token list | grep -q admin; do sleep 0.2; done")

    reader.before("lake master --host h1", new_cluster)
    # Each host has its own working directory.
    reader.before("--id 2", lambda: reader.sh("mkdir h2; cp master.token h2; cd h2"))
    reader.before("members add", lambda: reader.sh("cd ..; LAKE_TOKEN_FILE=lake-master-data/security/admin.token"))
    reader.before("init secrets", new_cluster)
    reader.before("rotate-authority", whole_group)
    for option in ("--webui-cert", "--profiles-file", "--webui-allowed-hosts"):
        reader.before(option, new_cluster)
