"""Which tier each test is in. Pure."""
import dataclasses
import enum
import fnmatch


class Tier(enum.Enum):
    """The value is the command that runs it."""
    QUICK = "scripts/test"
    CI = "scripts/test --ci"
    RELEASE = "scripts/test --all"


# The first pattern that matches `PROGRAM::TEST` or `SUITE::FILE` decides. Without one, a Rust test is in the first tier, and a file
# in the tier of its suite. A pattern that matches no test fails the run, so a test cannot leave its tier by a new name.
RULES = [
    # A job and PySpark programs on a cluster.
    ("it::submit::retail_gives_the_same_tables_in_every_deploy_mode", Tier.QUICK),
    ("pyspark::test_cluster_mode.py", Tier.QUICK),
    # Real faults, and a grant.
    ("it::faults::a_worker_killed_in_mid_query_*", Tier.QUICK),
    ("it::faults::a_driver_killed_after_*", Tier.QUICK),
    ("it::points::a_driver_*", Tier.QUICK),
    ("it::points::a_leader_*", Tier.QUICK),
    ("it::masters::the_leader_killed_*", Tier.QUICK),
    ("it::fencing::a_driver_that_was_cut_off_*", Tier.QUICK),
    ("it::fencing::a_commit_that_is_on_its_way_*", Tier.QUICK),
    ("it::drain::a_worker_with_*", Tier.QUICK),
    ("it::publish::a_driver_*", Tier.QUICK),
    ("it::faults::a_client_that_waits_*", Tier.QUICK),
    ("it::grants::jobs_use_only_*", Tier.QUICK),
    # Much data, and the longest walks of a browser.
    ("it::*::the_22_queries_of_tpch*", Tier.RELEASE),
    ("it::*::a_sort_larger_than_memory*", Tier.RELEASE),
    ("it::*::a_full_shuffle_directory*", Tier.RELEASE),
    ("it::browser::every_page_is_sound*", Tier.RELEASE),
    ("it::browser::pages_say_what_failed*", Tier.RELEASE),
    ("it::browser::a_gateway_shows_rows*", Tier.RELEASE),
    ("lake-engine-postgres::*::a_million_rows_*", Tier.RELEASE),
    ("it::*", Tier.CI),
    # Each .slt file runs in one process in the first tier, and again on a cluster in the second.
    ("sql::*::cluster", Tier.CI),
    ("sql::*::law", Tier.CI),
    # Unit tests that search by chance, or try a fault at every point.
    ("lake-*::simulation::*", Tier.CI),
    ("lake-*::tests::chance::*", Tier.CI),
    ("lake-*::a_worker_lost_at_any_task*", Tier.CI),
    ("lake-*::outputs_that_vanish_*", Tier.CI),
    ("lake-*::production_gets_all_commits_of_a_branch*", Tier.CI),
    ("lake-*::rounds_are_published_together_through*", Tier.CI),
    ("lake-*::any_order_and_any_cut_*", Tier.CI),
    ("lake-*::changes_without_their_large_values_*", Tier.CI),
    ("lake-*::events_in_order_need_no_older_ones", Tier.CI),
    ("lake-*::rows_placed_by_chance_*", Tier.CI),
    ("lake-*::after_any_writes_*", Tier.CI),
    ("lake-*::random_joins_*", Tier.CI),
    ("lake-*::groups_have_the_results_of_one_accumulator_each", Tier.CI),
    ("lake-*::columns_are_those_of_the_plain_reader", Tier.CI),
    ("lake-engine-operators::*::every_kind_of_join_*", Tier.CI),
    ("lake-engine-operators::*_are_those_of_datafusion*", Tier.CI),
    # Unit tests over many rows.
    ("lake-*::deferred_rows_of_too_many_partitions_*", Tier.CI),
    ("lake-*::a_large_file_is_cut_*", Tier.CI),
    # These test our libraries, and change only with them.
    ("upstream::*", Tier.CI),
    # It waits through the delays of 200 retries.
    ("pyspark::test_jobs_killed.py", Tier.RELEASE),
    # It downloads its provider.
    ("rights::test_sign_on.py", Tier.RELEASE),
    # It is quick, and has a table that is large enough for pruning to go wrong.
    ("integrity::test_warehouse_files.py", Tier.QUICK),
]


@dataclasses.dataclass(frozen=True)
class Suite:
    """A folder `tests/SUBJECT/NAME` with a program `run`."""
    tier: Tier
    # `$NAME` is a variable of the environment, which must be set.
    options: tuple[str, ...] = ()
    # Keys of `needs.INSTALLED_BY`. The suite is reported as not run on a host that lacks one.
    needs: tuple[str, ...] = ()
    # Each `test_*.py` is a job of its own.
    is_split: bool = False
    # It measures times or memory, so nothing runs beside it.
    is_exclusive: bool = False


# The first word of a key names the folder, and further words are options.
SUITES = {
    "queries --seed 1 --queries 40": Suite(Tier.QUICK),
    "cluster": Suite(Tier.CI, is_split=True),
    "containers --quick": Suite(Tier.CI),
    "kafka": Suite(Tier.CI, needs=("mvn",)),
    "laws": Suite(Tier.CI),
    "messages": Suite(Tier.CI),
    "mysql": Suite(Tier.CI, needs=("micromamba",)),
    "postgres": Suite(Tier.CI),
    "pyspark": Suite(Tier.CI, is_split=True),
    "reference": Suite(Tier.CI),
    "rights": Suite(Tier.CI, is_split=True),
    "scripts": Suite(Tier.CI),
    "twins": Suite(Tier.CI),
    "airflow": Suite(Tier.RELEASE, needs=("micromamba", "python3.11")),
    "chain": Suite(Tier.RELEASE, needs=("micromamba", "mvn"), is_exclusive=True),
    "chaos": Suite(Tier.RELEASE, needs=("root", "mvn"), is_exclusive=True),
    "clickhouse": Suite(Tier.RELEASE),
    "clients": Suite(Tier.RELEASE, needs=("jdbc", "odbc", "python3.11")),
    "cloud": Suite(Tier.RELEASE, needs=("micromamba", "npm"), is_split=True),
    "console": Suite(Tier.RELEASE),
    "containers": Suite(Tier.RELEASE, needs=("docker-engine",), is_exclusive=True),
    "dagster": Suite(Tier.RELEASE),
    "golden-tables": Suite(Tier.RELEASE, ("$LAKE_GOLDEN_TABLES",)),
    "hive": Suite(Tier.RELEASE, needs=("ip", "java-17", "micromamba", "mvn", "unshare")),
    "hive --hive-2": Suite(Tier.RELEASE, needs=("ip", "java-17", "micromamba", "mvn", "unshare")),
    "hosts": Suite(Tier.RELEASE, ("--scale", "1"), needs=("root", "nft"), is_exclusive=True),
    "iceberg": Suite(Tier.RELEASE, needs=("mvn",)),
    "integrity": Suite(Tier.RELEASE, is_split=True),
    "integrity --postgres-18 -m postgres": Suite(Tier.RELEASE, needs=("micromamba",)),
    "kafka test_brokers.py --brokers": Suite(Tier.RELEASE, needs=("mvn",)),
    "kafka --kafka-3": Suite(Tier.RELEASE, needs=("mvn",)),
    "keycloak": Suite(Tier.RELEASE, needs=("mvn",)),
    "kubernetes": Suite(Tier.RELEASE, needs=("micromamba",)),
    "manual": Suite(Tier.RELEASE),
    "memory": Suite(Tier.RELEASE, is_exclusive=True),
    "mlflow": Suite(Tier.RELEASE),
    "mysql --mariadb --spark 4": Suite(Tier.RELEASE, needs=("apt-get", "java-17", "mvn")),
    "mysql test_twins.py --spark 3": Suite(Tier.RELEASE, needs=("java-17", "micromamba", "mvn", "python3.11")),
    "notebook": Suite(Tier.RELEASE),
    "onnx": Suite(Tier.RELEASE),
    "packages up cargo": Suite(Tier.RELEASE, is_exclusive=True),
    "packages wheel deb tar": Suite(Tier.RELEASE, needs=("root", "unshare", "ip"), is_exclusive=True),
    "packages services": Suite(Tier.RELEASE, needs=("docker-engine",), is_exclusive=True),
    "projects": Suite(Tier.RELEASE, needs=("python3.11",)),
    "pyspark test_stream_kafka.py --kafka-3": Suite(Tier.RELEASE, needs=("mvn",)),
    "pyspark --spark-3": Suite(Tier.RELEASE, needs=("python3.11",)),
    "queries --queries 5000": Suite(Tier.RELEASE),
    "queries --rows 120000": Suite(Tier.RELEASE),
    "spark-doctests": Suite(Tier.RELEASE, ("--check",)),
    "spark-functions": Suite(Tier.RELEASE),
    "spark-reads": Suite(Tier.RELEASE, needs=("java-17", "python3.11")),
    "spark-sql": Suite(Tier.RELEASE, needs=("spark-golden-files",)),
    "streams": Suite(Tier.RELEASE, needs=("micromamba", "mvn")),
    "tpcds": Suite(Tier.RELEASE),
    "twins --spark 3": Suite(Tier.RELEASE, needs=("python3.11",)),
    "upgrade": Suite(Tier.RELEASE, ("--earlier", "$LAKE_EARLIER_BIN")),
}


def tier_of(test: str, default: Tier) -> Tier:
    return next((tier for pattern, tier in RULES if fnmatch.fnmatchcase(test, pattern)), default)


def unused_rules(tests: list[str]) -> list[str]:
    return [pattern for pattern, _ in RULES if not fnmatch.filter(tests, pattern)]
