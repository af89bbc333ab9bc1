"""A host for one page: its ports, host names and folders are its own, so commands run as they are written and reach nothing else.

`UNSHARE` starts a process in new namespaces, and that calls `enter`. All that it has started ends with it.
"""
import ctypes
import os
import pathlib
import socket
import subprocess
import sys
import sysconfig

from processes import CACHE, ROOT
from project import PROGRAMS

# Not root, which PostgreSQL refuses.
USER_ID = 1000
UNSHARE = ["unshare", "--user", f"--map-user={USER_ID}", f"--map-group={USER_ID}", "--keep-caps", "--net", "--uts", "--mount", "--pid", "--fork",
           "--kill-child", "--mount-proc"]
HOME = pathlib.Path("/reader")
# Has the clients that pages name and the Python of the tests lacks.
CLIENTS_PYTHON = CACHE / "manual-python/bin/python"
EMPTY_FOLDERS = ["/data", "/etc/lake", "/jobs", "/run/secrets", "/srv/lake", "/var/lib/lake", str(HOME)]
PYTHON_FOLDERS = ["/opt/functions", "/opt/python", "/opt/scripts"]
# Not the folders themselves, because the host may keep its interpreters in one of them.
PYTHON_LINKS = [f"{folder}/{name}" for folder in PYTHON_FOLDERS for name in ("bin", "lib", "pyvenv.cfg")]
OWN_FILES = {
    "/etc/hosts": "127.0.0.1 localhost h1 g1 gate crm.internal db\n127.0.0.2 h2\n127.0.0.3 h3\n127.0.0.4 h4\n",
    "/etc/passwd": f"reader:x:{USER_ID}:{USER_ID}::{HOME}:/bin/bash\n",
}
RECURSIVE_BIND = 4096 | 16384


def enter(folder: pathlib.Path) -> dict[str, str]:
    """Makes the root in `folder`, goes there, and returns the environment of the reader."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    socket.sethostname("h1")
    mount("tmpfs", folder, kind="tmpfs")
    mirror(pathlib.Path("/"), folder, [pathlib.Path(path) for path in [*EMPTY_FOLDERS, *PYTHON_LINKS, *OWN_FILES]])
    os.chroot(folder)
    os.chmod("/", 0o755)
    for path in EMPTY_FOLDERS:
        os.makedirs(path)
    for path, text in OWN_FILES.items():
        pathlib.Path(path).write_text(text)
    for name in ("work", "tmp", "logs"):
        (HOME / name).mkdir()
    os.chdir(HOME / "work")
    return {"HOME": str(HOME), "USER": "reader", "TMPDIR": str(HOME / "tmp"), "LANG": "C.UTF-8", "TZ": "UTC",
            "PATH": f"{install_wheel()}:/usr/bin:/bin", "PYTHONDONTWRITEBYTECODE": "1", "AWS_EC2_METADATA_DISABLED": "true"}


def mirror(source: pathlib.Path, target: pathlib.Path, left_out: list[pathlib.Path]) -> None:
    """Shows what `source` has in `target`. The folders above those that are left out are new ones, so nothing is written to the host's."""
    for path in source.iterdir():
        copy = target / path.name
        if path in left_out:
            continue
        if any(path in other.parents for other in left_out):
            copy.mkdir()
            mirror(path, copy, left_out)
        elif path.is_symlink():
            copy.symlink_to(os.readlink(path))
        else:
            copy.mkdir() if path.is_dir() else copy.touch()
            mount(path, copy, flags=RECURSIVE_BIND)


def mount(source: object, target: pathlib.Path, kind: str = "", flags: int = 0) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mount(str(source).encode(), bytes(target), kind.encode(), ctypes.c_ulong(flags), None) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(target))


def install_wheel() -> pathlib.Path:
    """A Python environment with the program, the files of Lake's wheel and the packages of the tests. Returns its folder of programs."""
    environment = HOME / "venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", environment], check=True)
    packages, = environment.glob("lib/*/site-packages")
    clients, = CLIENTS_PYTHON.parents[1].glob("lib/*/site-packages")
    # Python reads such files by the order of their names, and Lake's imports from these folders.
    (packages / "a.pth").write_text(f"{sysconfig.get_path('purelib')}\n{clients}\n")
    for name in ("lake_spark", "lake_spark.pth"):
        (packages / name).symlink_to(ROOT / "python" / name)
    programs = environment / "bin"
    for name in ("lake", "spark-submit"):
        (programs / name).symlink_to(PROGRAMS / "lake")
    (programs / "pytest").write_text('#!/bin/sh\nexec python -m pytest "$@"\n')
    (programs / "pytest").chmod(0o755)
    for link in map(pathlib.Path, PYTHON_LINKS):
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(environment / link.name)
    return programs
