"""Seeded pauses, cuts, kills and joins, while one good worker and a majority of the masters remain."""
import random
import time

from hosts import FLIGHT_PORT
from query_run import JOIN, SELF_JOIN, WINDOW

FAULTS = ["pause", "cut", "close", "kill", "vanish", "drain", "join", "pause master", "restart master"]


def test_random_faults_leave_the_right_table(start_hosts, submit, seed):
    dice = random.Random(seed)
    cluster = start_hosts(dice.randint(3, 4), masters=3, worker_options=["--drain-timeout", "2s"])
    good = dice.choice(cluster.hosts)
    master = cluster.leader()
    query = submit(cluster, dice.choice([JOIN, SELF_JOIN, WINDOW]), deploy_mode=dice.choice(["cluster", "client"]))
    query.wait_for_stage(0)
    paused = []
    for number in range(dice.randint(2, 7)):
        if not query.is_running():
            assert number, f"the run ended before the first fault:\n{query.output()}"
            break
        fault, host = dice.choice(FAULTS), dice.choice([host for host in cluster.hosts if host is not good])
        print(time.strftime("%T"), fault, host.link.address)
        match fault:
            case "pause" | "pause master":
                paused.append(host.link if fault == "pause" else cluster.master_links[master])
                paused[-1].unplug()
            case "cut":
                host.link.drop(f"ip saddr {dice.choice([peer for peer in cluster.hosts if peer is not host]).link.address}")
            case "close":
                host.link.drop(f"tcp {dice.choice(['sport', 'dport'])} {FLIGHT_PORT}")
            case "kill":
                host.kill()
            case "vanish":
                host.link.unplug()
                host.kill()
            case "drain":
                host.process.terminate()
            case "join":
                cluster.start_host()
            case "restart master":
                cluster.masters[master].kill()
                cluster.start_master(master)
        time.sleep(dice.expovariate(1))
    for link in paused:
        time.sleep(dice.uniform(0, 6))
        link.heal()
    for host in cluster.hosts:
        host.set_share(1)
    query.verify()
