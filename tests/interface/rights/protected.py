"""Masters that want tokens, and a worker, whose home is a folder of the test."""
import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

from project import PROGRAMS, TIMEOUT_SECONDS

import processes


class Cluster:
    def __init__(self, folder: pathlib.Path, masters: list[processes.Daemon]) -> None:
        self.folder, self.masters = folder, masters
        self.url = "lake://" + ",".join(master.ports["grpc"] for master in masters)
        self.admin = (folder / "secrets/admin.token").read_text().strip()

    def lake(self, token: str, *arguments: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([PROGRAMS / "lake", *map(str, arguments)], env=self.environment(token), cwd=self.folder, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_SECONDS)

    def environment(self, token: str) -> dict[str, str]:
        return {**os.environ, "XDG_CONFIG_HOME": str(self.folder / "home"), "LAKE_MASTER": self.url, "LAKE_TOKEN": token}

    def tokens(self, *arguments: object) -> str:
        """What `lake submit token` prints for an administrator."""
        done = self.lake(self.admin, "submit", "token", *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()


@contextlib.contextmanager
def start(folder: pathlib.Path, *options: object, masters: int = 1, workers: int = 1) -> Iterator[Cluster]:
    lake, home = PROGRAMS / "lake", {"XDG_CONFIG_HOME": str(folder / "home")}
    subprocess.run([lake, "master", "init", folder / "secrets"], check=True, capture_output=True)
    ports = [processes.free_port() for _ in range(masters)]
    peers = ",".join(f"{number}@127.0.0.1:{port}" for number, port in enumerate(ports, 1))
    with contextlib.ExitStack() as stack:
        def daemon(name: str, *arguments: object) -> processes.Daemon:
            started = processes.Daemon([lake, *arguments, "-h", "127.0.0.1", "--webui-port", 0], folder / f"{name}.log", home)
            stack.callback(started.stop)
            return started

        group = [daemon(f"master-{number}", "master", "-p", port, "--id", number, "--peers", peers, "--data-dir", folder / f"master-{number}",
                        "--secrets-file", folder / "secrets/master.json", *options) for number, port in enumerate(ports, 1)]
        for master in group:
            master.listening("grpc", "http")
        cluster = Cluster(folder, group)
        processes.wait_for("the tokens", lambda: cluster.lake(cluster.admin, "submit", "token", "list").returncode == 0)
        for number in range(workers):
            daemon(f"worker-{number}", "worker", "-p", 0, "--flight-port", 0, "-c", 2, "-m", "1g", "-d", folder / "work", "--allow-local", folder,
                   "--token-file", folder / "secrets/worker.token", cluster.url).listening("grpc")
        yield cluster
