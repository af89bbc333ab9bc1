"""A copy-on-write view of this host, in which a package is installed without changing the host. Needs root."""
import pathlib
import shlex
import shutil
import subprocess
import tempfile
from typing import Self

from places import ROOT, run

from processes import CACHE, TARGET, ended_on_failure

PYSPARK = CACHE / "python"
PATH = "/opt/pyspark/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# The mounts are in a namespace, and end with the command.
MOUNT = """mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
    mount --rbind /dev root/dev
    mount -t proc proc root/proc
    mkdir -p root/opt/pyspark
    mount --bind -o ro {pyspark} root/opt/pyspark
    for folder in {hidden}; do [ ! -d "root$folder" ] || mount -t tmpfs tmpfs "root$folder"; done
    ip link set lo up
    exec chroot "$@"
"""


class Overlay:
    """It has the package, the examples and a Python with PySpark. It lacks the checkout, builds, a compiler and the network."""

    def __init__(self, package: pathlib.Path) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="lake-overlay-"))
        self.package = f"/srv/{package.name}"
        with ended_on_failure(self):
            for name in ("upper/srv", "work", "root"):
                (self.folder / name).mkdir(parents=True)
            files = self.folder / "upper/srv"
            shutil.copy(package, files)
            shutil.copy(ROOT / "examples/pyspark/visits.py", files)
            shutil.copytree(ROOT / "examples/retail", files / "retail", ignore=shutil.ignore_patterns("warehouse"))
            self.root("""rm -f /usr/bin/{cc,gcc,clang,cargo}
                install -d -o nobody /home/user; install -d -m 1777 /tmp; chown -R nobody /srv/retail""")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        shutil.rmtree(self.folder)

    def root(self, script: str) -> subprocess.CompletedProcess[str]:
        return self.run("root", "/root", script)

    def user(self, script: str) -> subprocess.CompletedProcess[str]:
        return self.run("nobody", "/home/user", script)

    def run(self, user: str, home: str, script: str) -> subprocess.CompletedProcess[str]:
        mount = MOUNT.format(pyspark=shlex.quote(str(PYSPARK)), hidden=shlex.join(map(str, [ROOT, TARGET])))
        return run("unshare", "--mount", "--net", "sh", "-euc", mount, "sh", f"--userspec={user}", "root",
                   "env", "--ignore-environment", f"--chdir={home}", f"HOME={home}", f"PATH={PATH}", "bash", "-euc", script, cwd=self.folder)
