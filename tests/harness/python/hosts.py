"""A cluster whose daemons each have a host: a network namespace, a work directory and a share of a core. Needs root."""
import contextlib
import os
import pathlib
import signal
from collections.abc import Iterator, Sequence
from typing import Any

from needs import need
from processes import Cluster, Daemon, Network, run, wait_for

FLIGHT_PORT = 7079
QUOTA_PERIOD_US = 50_000


@contextlib.contextmanager
def host_cluster(folder: pathlib.Path, workers: int, share: float = 1, masters: int = 1, **options: Any) -> Iterator["HostCluster"]:
    """Other options are those of `Cluster`."""
    need(["ip", "nft", "unshare"])
    with Network(masters) as network, HostCluster(folder, share, network=network, masters=masters, **options) as cluster:
        cluster.add_hosts(workers)
        yield cluster


class HostCluster(Cluster):
    def __init__(self, folder: pathlib.Path, share: float, **options: Any) -> None:
        self.share = share
        self.hosts: list[Host] = []
        super().__init__(folder, **{"memory": "1g", **options}, workers=0, shares_work_dir=False)
        self.master_links = [Link(self.network, at) for at in range(len(self.masters))]

    def start_host(self, disk: str | None = None) -> "Host":
        """`disk` is the size of its work directory, such as 1m."""
        self.network.add_host()
        link, work = Link(self.network, self.network.hosts - 1), self.work_dir(len(self.hosts))
        work.mkdir()
        command = [self.programs / "lake-worker", "-h", link.address, "--flight-port", FLIGHT_PORT, "-c", self.cores,
                   "-m", self.memory, "-d", work, *self.worker_options, self.url]
        if disk:
            command = ["unshare", "--mount", "sh", "-c", f'mount -t tmpfs -o size={disk} tmpfs "$0" && exec "$@"', work, *command]
        self.hosts.append(Host(link, self.share, command, self.folder / f"worker-{len(self.hosts)}.log", self.environment))
        return self.hosts[-1]

    def add_hosts(self, count: int = 1, disk: str | None = None) -> list["Host"]:
        """Waits until the leader knows them."""
        hosts = [self.start_host(disk) for _ in range(count)]
        for host in hosts:
            wait_for(f"the worker on {host.link.address}", lambda: self.worker_status(host), 90)
        return hosts

    def worker_status(self, host: "Host") -> dict[str, Any] | None:
        workers = self.get("/api/v1/workers", self.leader()) or []
        return next((worker for worker in workers if worker["host"] == host.link.address), None)

    def sent_bytes(self) -> int:
        return sum(host.link.sent_bytes() for host in self.hosts)

    def __exit__(self, *_: object) -> None:
        for host in self.hosts:
            host.remove()
        for master in self.daemons:
            master.kill()


class Link:
    """A host's way to the switch. Packets are lost without an answer, so that only a timeout can notice."""

    def __init__(self, network: Network, at: int) -> None:
        self.network, self.at = network, at
        self.address: str = network.host(at)

    def unplug(self) -> None:
        self.network.ip("-n", self.network.switch, "link", "set", f"host{self.at}", "nomaster")

    def drop(self, match: str) -> None:
        """Drops incoming packets by an expression of nftables."""
        self.nft(f"add table ip faults; add chain ip faults input {{ type filter hook input priority 0; }}; "
                 f"add rule ip faults input {match} drop")

    def heal(self) -> None:
        self.network.ip("-n", self.network.switch, "link", "set", f"host{self.at}", "master", "bridge")
        self.nft("flush ruleset")

    def sent_bytes(self) -> int:
        return int(run(self.network.command(self.at, ["cat", "/sys/class/net/eth0/statistics/tx_bytes"]), capture_output=True).stdout)

    def nft(self, commands: str) -> None:
        run(self.network.command(self.at, ["nft", commands]))


class Host(Daemon):
    """A daemon and its children in a control group."""

    def __init__(self, link: Link, share: float, command: Sequence[object], log: pathlib.Path,
                 environment: dict[str, str] | None = None) -> None:
        self.link = link
        root = pathlib.Path("/sys/fs/cgroup")
        self.group = (root if (root / "cgroup.controllers").exists() else root / "cpu") / link.network.space(link.at)
        self.group.mkdir()
        self.set_share(share)
        enter = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', self.group / "cgroup.procs"]
        super().__init__([*enter, *link.network.command(link.at, command)], log, environment)

    def set_share(self, share: float) -> None:
        quota = round(share * QUOTA_PERIOD_US)
        files = {"cpu.max": f"{quota} {QUOTA_PERIOD_US}", "cpu.cfs_period_us": QUOTA_PERIOD_US, "cpu.cfs_quota_us": quota}
        present = [name for name in files if (self.group / name).exists()]
        if not present:
            raise OSError(f"{self.group} has no CPU controller: add +cpu to cgroup.subtree_control of its parent")
        for name in present:
            (self.group / name).write_text(str(files[name]))

    def kill(self) -> None:
        self.process.kill()
        for pid in self.pids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()

    def pids(self) -> list[int]:
        return [int(pid) for pid in (self.group / "cgroup.procs").read_text().split()]

    def remove(self) -> None:
        def is_removed() -> bool:
            self.kill()
            with contextlib.suppress(OSError):
                self.group.rmdir()
            return not self.group.exists()
        self.set_share(1)
        wait_for(f"the end of the processes in {self.group}", is_removed)
