"""One fault of hosts or of their network at a time."""
import time

import pytest
from deltalake import DeltaTable

from hosts import FLIGHT_PORT
from query_run import TIMEOUT_SECONDS, WINDOW


def failed_tasks(query):
    return sum(stage["numFailedTasks"] for stage in query.stages())


def pause(links, seconds):
    for link in links:
        link.unplug()
    time.sleep(seconds)
    for link in links:
        link.heal()


@pytest.mark.parametrize("seconds, stage, paused", [(6, 0, slice(3, 6)), (6, -1, slice(0, 3)), (30, 0, slice(0, 3)),
                                                 (17, -1, slice(1, 6))])
def test_a_query_goes_on_after_a_pause_of_many_hosts(start_hosts, submit, seconds, stage, paused):
    cluster = start_hosts(6)
    query = submit(cluster, WINDOW)
    query.wait_for_stage(stage)
    planned = len(query.stages())
    pause([host.link for host in cluster.hosts[paused]], seconds)
    query.verify()
    assert len(query.stages()) == planned


@pytest.mark.parametrize("deploy_mode", ["cluster", "client"])
def test_a_query_goes_on_after_a_pause_of_the_master(start_hosts, submit, deploy_mode):
    cluster = start_hosts(3)
    query = submit(cluster, WINDOW, deploy_mode=deploy_mode)
    query.wait_for_stage(0)
    planned = len(query.stages())
    pause(cluster.master_links, 15)
    query.verify()
    assert len(query.stages()) == planned


def test_a_query_ends_without_waiting_for_a_host_that_has_vanished(start_hosts, submit):
    cluster = start_hosts(3, master_options=["--worker-timeout", "1h"])
    query = submit(cluster, WINDOW, deploy_mode="client")
    query.wait_for_stage(-1)
    cluster.hosts[0].link.unplug()
    query.verify()
    assert cluster.worker_status(cluster.hosts[0])["state"] == "SILENT"


@pytest.mark.parametrize("stop", ["terminate", "kill"])
def test_a_query_outlives_all_hosts_twice(start_hosts, submit, stop):
    cluster = start_hosts(3, share=0.1, worker_options=["--drain-timeout", "1s"])
    query = submit(cluster, WINDOW)
    query.wait_for_stage(0)
    for number in range(6):
        cluster.add_hosts()
        assert query.is_running(), query.output()
        getattr(cluster.hosts[number].process, stop)()
        cluster.hosts[number].process.wait(60)
    for host in cluster.hosts[6:]:
        host.set_share(1)
    query.verify()


def test_a_drained_host_costs_no_task(start_hosts, submit):
    cluster = start_hosts(4)
    query = submit(cluster, WINDOW, deploy_mode="client")
    query.wait_for_stage(0)
    cluster.hosts[0].process.terminate()
    query.verify()
    assert failed_tasks(query) == 0
    assert cluster.hosts[0].process.wait(60) == 0


@pytest.mark.parametrize("match", ["ip saddr {peer} tcp dport {port}", "tcp dport {port}", "tcp sport {port}"],
                         ids=["one pair", "no peer reaches it", "it reaches no peer"])
def test_a_query_goes_around_a_closed_port(start_hosts, submit, match):
    cluster = start_hosts(4)
    cluster.hosts[0].link.drop(match.format(peer=cluster.hosts[1].link.address, port=FLIGHT_PORT))
    query = submit(cluster, WINDOW)
    query.verify()
    assert cluster.sent_bytes() > 1e6


def test_a_full_disk_is_spared_in_later_queries(start_hosts, submit):
    cluster = start_hosts(2, share=0.5)
    cluster.add_hosts(disk="128k")
    first = submit(cluster, WINDOW, deploy_mode="client")
    # An exclusion ends after a minute, so no table is checked before both queries have run.
    first.process.wait(TIMEOUT_SECONDS)
    second = submit(cluster, WINDOW, deploy_mode="client")
    second.verify()
    first.verify()
    assert failed_tasks(first) > 0 and failed_tasks(second) == 0


def test_hosts_that_all_are_cut_off_are_named_or_work_alone(start_hosts, submit):
    cluster = start_hosts(2, share=1)
    for host in cluster.hosts:
        host.link.drop(f"tcp dport {FLIGHT_PORT}")
    query = submit(cluster, WINDOW, deploy_mode="client")
    if query.process.wait(TIMEOUT_SECONDS) == 0:
        query.verify()
        return
    error = query.output().rpartition("error[")[2]
    assert "reach" in error and any(host.link.address in error for host in cluster.hosts), error
    assert not DeltaTable.is_deltatable(str(query.table)) or not DeltaTable(query.table).file_uris()
