"""Where services are tried: containers of Debian without a compiler, removed when they are left."""
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Any, Self

ROOT = pathlib.Path(__file__).resolve().parents[3]
IMAGE = "lake-test/packages"
# What a user of PySpark, of wheels and of services has. Services that packages start are started, as on a host.
RECIPE = """FROM lake-python:4.3
RUN apt-get update && apt-get install -y --no-install-recommends python3-venv systemd && rm -rf /var/lib/apt/lists/* \\
    && rm -f /usr/sbin/policy-rc.d && useradd --create-home user
"""
# systemd needs a hierarchy of control groups for itself, and to mount.
WITH_SYSTEMD = ["--cgroupns", "private", "--cap-add", "SYS_ADMIN", "--security-opt", "seccomp=unconfined", "--tmpfs", "/run",
                "--env", "container=docker"]


def run(*command: object, check: bool = True, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end; says what it printed where it had to succeed and did not."""
    answer = subprocess.run([str(word) for word in command], check=False, text=True, capture_output=True, **options)
    if check and answer.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))} ended with {answer.returncode}:\n{answer.stdout}{answer.stderr}")
    return answer


def make_image() -> None:
    """The image of all places, on the base that docker/base/build makes of Debian's packages."""
    run(ROOT / "docker/base/build", "python")
    with tempfile.TemporaryDirectory() as folder:
        (pathlib.Path(folder) / "Dockerfile").write_text(RECIPE)
        run("docker", "build", "--quiet", "-t", IMAGE, folder)


class Place:
    """A container without a network but its own loopback, with the package and the examples in it."""

    def __init__(self, package: pathlib.Path, systemd: bool = False) -> None:
        command = ["/lib/systemd/systemd", "--unit=basic.target"] if systemd else ["sleep", "infinity"]
        options = WITH_SYSTEMD if systemd else ["--init"]
        self.id = run("docker", "run", "--detach", "--network", "none", *options, IMAGE, *command).stdout.strip()
        self.package = f"/srv/{package.name}"
        try:
            run("docker", "cp", package, f"{self.id}:/srv/")
            run("docker", "cp", ROOT / "examples/retail", f"{self.id}:/srv/retail")
            self.root("rm -rf /srv/retail/warehouse; chown -R user: /srv/retail")
            if self.root("command -v cc gcc clang cargo", check=False).stdout:
                sys.exit("the container has a compiler: it shows nothing")
        except BaseException:
            self.remove()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()

    def remove(self) -> None:
        """Ends the container and what runs in it."""
        run("docker", "rm", "--force", "--volumes", self.id, check=False)

    def root(self, script: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a script as root."""
        return run("docker", "exec", self.id, "bash", "-euc", script, check=check)

    def user(self, script: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a script as somebody who may nothing in particular."""
        return run("docker", "exec", "--user", "user", "--workdir", "/home/user", self.id, "bash", "-euc", script, check=check)


def rows(shown: str) -> list[str]:
    """The rows of gold.daily_revenue that `--show` has printed, of which the first are known."""
    found = [" ".join(re.split(r"[\s|│┆]+", line.strip(" |│"))) for line in shown.splitlines()]
    found = [line for line in found if re.search(r" 2026-\d\d-\d\d ", line)]
    if not found:
        sys.exit(f"the run has shown no rows of gold.daily_revenue:\n{shown}")
    return found
