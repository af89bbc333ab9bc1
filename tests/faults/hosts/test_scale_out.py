"""Which hosts do the work, and what they send."""
import pytest

from processes import cpu_seconds
from query_run import JOIN, WINDOW

QUERIES = {
    "outer join": "SELECT s_name, min(l_comment) AS remark FROM supplier LEFT JOIN lineitem ON s_suppkey = l_suppkey GROUP BY s_name",
    "not in": """SELECT l_returnflag, min(l_comment) AS remark FROM lineitem
                 WHERE l_suppkey NOT IN (SELECT s_suppkey FROM supplier WHERE s_nationkey = 7) GROUP BY l_returnflag""",
    "sort": "SELECT * FROM lineitem ORDER BY l_comment",
}


def used(cluster):
    return [cpu_seconds(host.process.pid) for host in cluster.hosts]


@pytest.mark.parametrize("name", QUERIES)
def test_no_host_does_half_of_a_query(start_hosts, submit, name):
    cluster = start_hosts(4)
    before = used(cluster)
    submit(cluster, QUERIES[name], deploy_mode="client").verify()
    work = [end - start for start, end in zip(before, used(cluster))]
    assert max(work) < sum(work) / 2, work


def test_hosts_that_join_during_a_query_run_its_next_stage(start_hosts, submit):
    cluster = start_hosts(2, share=0.05)
    query = submit(cluster, WINDOW, deploy_mode="client")
    query.wait_for_stage(0)
    cluster.share = 0.5
    cluster.add_hosts(3)
    for host in cluster.hosts[:2]:
        host.set_share(0.5)
    query.verify()
    assert query.stages()[-1]["numTasks"] > 2


@pytest.mark.parametrize("sql, hosts, most", [(JOIN, 8, 1), (WINDOW, 4, 2)], ids=["join", "window"])
def test_the_wire_carries_little_more_than_the_files_hold(start_hosts, submit, parquet, sql, hosts, most):
    cluster = start_hosts(hosts)
    submit(cluster, sql, deploy_mode="client").verify()
    stored = sum(file.stat().st_size for file in (parquet / "lineitem").iterdir())
    assert stored / 10 < cluster.sent_bytes() < most * stored
