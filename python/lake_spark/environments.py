"""A host's cache of Python environments: built from requirements by uv, or unpacked from archives.

A worker runs this text before the functions of a program that has an environment, so it imports only the standard library."""
from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import pwd
import re
import shutil
import site
import stat
import subprocess
import sys
import tarfile
import tempfile
import time
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath
from typing import IO, Any

MAX_UNPACKED_BYTES = 8 << 30
MAX_MEMBERS = 500_000
MAX_UNUSED_SECONDS = 30 * 86_400
CHUNK_BYTES = 1 << 20
# What uv gets on a worker. Building a package runs its code, which must not see the worker's keys.
BUILD_VARIABLES = ("PATH", "LANG", "TMPDIR", "SSL_CERT_FILE", "SSL_CERT_DIR", "UV_CONFIG_FILE")
# Lines that name other files of the project, which the hash of the requirements would not cover.
RELATIVE_LINE = re.compile(r"^\s*(-[rce]|--(requirement|constraint|editable)\b|((-f|--find-links)[ =]*)?\.).*", re.MULTILINE)
LOCAL_FILE = re.compile(r"(?:^|[\s@]|file://)(/[^\s;#\[]+\.(?:whl|zip|tar\.gz))")


class PackageError(Exception):
    pass


def find_interpreter(spec: dict[str, Any]) -> str:
    """The Python of an environment that a program has made on its own host."""
    if "requirements" in spec:
        folder, frozen = build(spec["owner"], spec["requirements"], spec["frozen"], "")
        if frozen != spec["frozen"]:
            # This host has resolved the same requirements at another time.
            folder, frozen = build(spec["owner"], spec["requirements"], spec["frozen"], spec["frozen"])
        if frozen != spec["frozen"]:
            raise PackageError("this host gets other packages from the requirements than the program has")
        return str(folder / "bin/python")

    def open_archive() -> IO[bytes]:
        if not os.path.isfile(spec["path"]) or digest_file(spec["path"]) != spec["digest"]:
            raise PackageError("this host does not have the archive of the program's environment")
        return open(spec["path"], "rb")

    return str(unpack_cached(spec["owner"], spec["digest"], open_archive) / spec["python"])


def build(owner: str, requirements: str, constraints: str, variant: str) -> tuple[Path, str]:
    """The folder of an environment with these packages above those of this Python, and the versions that it has got."""
    if line := RELATIVE_LINE.search(requirements):
        raise PackageError(f"the requirements have '{line[0].strip()}': write all packages into one file, by names, URLs or absolute paths")

    # A wheel may be built again under its name.
    digests = "".join(f"# {digest_file(path)}\n" for path in LOCAL_FILE.findall(requirements) if os.path.isfile(path))

    def install(folder: Path) -> str:
        python = str(folder / "bin/python")
        run_uv(folder, "venv", "--python", sys.executable, str(folder))
        (folder / "requirements.txt").write_text(requirements, encoding="utf-8")
        (folder / "constraints.txt").write_text(constraints, encoding="utf-8")
        # Python cannot write its bytecode later, because functions run without that.
        run_uv(folder, "pip", "install", "--quiet", "--python", python, "--compile-bytecode", "-r", "requirements.txt", "-c", "constraints.txt")
        frozen = run_uv(folder, "pip", "freeze", "--python", python)
        add_base_packages(folder)
        return frozen + digests

    return cached(owner, f"{requirements}\0{digests}\0{variant}", install)


def unpack_cached(owner: str, digest: str, open_archive: Callable[[], IO[bytes]]) -> Path:
    def fill(folder: Path) -> str:
        with open_archive() as archive:
            unpack(archive, folder)
        add_base_packages(folder)
        return ""

    return cached(owner, digest, fill)[0]


def cached(owner: str, content: str, fill: Callable[[Path], str]) -> tuple[Path, str]:
    """A folder that `fill` has completed once, and what that has returned. Environments have their path in them, so none is moved."""
    key = hashlib.sha256("\0".join([owner, sys.executable, sys.version, content]).encode()).hexdigest()[:32]
    folder = cache_root() / key
    ready = folder.with_suffix(".ready")
    with open(folder.with_suffix(".lock"), "a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # uv keeps the lock if it outlives this process.
        os.set_inheritable(lock.fileno(), True)
        if not (ready.exists() and folder.is_dir()):
            ready.unlink(missing_ok=True)
            remove_unused(folder.parent)
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            try:
                folder.with_suffix(".new").write_text(fill(folder), encoding="utf-8")
            except BaseException:
                shutil.rmtree(folder, ignore_errors=True)
                raise
            os.sync()
            folder.with_suffix(".new").rename(ready)
        ready.touch()
        # This lock lasts as long as the program, also when it becomes another Python.
        in_use = os.open(ready, os.O_RDONLY)
        os.set_inheritable(in_use, True)
        fcntl.flock(in_use, fcntl.LOCK_SH)
        return folder, ready.read_text(encoding="utf-8")


def cache_root() -> Path:
    """HOME is temporary on a worker, so the default is below the home of the system user."""
    if chosen := os.environ.get("LAKE_ENVIRONMENTS"):
        folders = [Path(chosen).absolute()]
    else:
        folders = [Path(tempfile.gettempdir(), f"lake-environments-{os.getuid()}")]
        with contextlib.suppress(KeyError):
            folders.insert(0, Path(pwd.getpwuid(os.getuid()).pw_dir, ".cache/lake/environments"))
    for folder in folders:
        with contextlib.suppress(OSError):
            folder.mkdir(0o700, parents=True, exist_ok=True)
            if folder.lstat().st_uid == os.getuid() and not folder.stat().st_mode & 0o022 and os.access(folder, os.W_OK):
                return folder
    raise PackageError(f"{folders[0]} cannot hold environments: set LAKE_ENVIRONMENTS to a folder that only this user can write")


def remove_unused(root: Path) -> None:
    for ready in root.glob("*.ready"):
        with contextlib.suppress(OSError), open(ready.with_suffix(".lock"), "a") as lock, open(ready) as in_use:
            for file in (lock, in_use):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if time.time() - ready.stat().st_mtime > MAX_UNUSED_SECONDS:
                ready.unlink()
                shutil.rmtree(ready.with_suffix(""))


def run_uv(folder: Path, *arguments: str) -> str:
    uv = shutil.which("uv", path=os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()]))
    if uv is None:
        raise PackageError(f"requirements need uv: run {sys.executable} -m pip install uv")
    is_on_worker = bool(sys.flags.isolated or os.environ.get("LAKE_DRIVER_FOLDER"))
    variables = {name: value for name, value in os.environ.items() if name in BUILD_VARIABLES or not is_on_worker}
    # A cache of uv would let one owner's build change the packages of another.
    command = [uv, *arguments, "--no-cache", "--no-python-downloads"]
    done = subprocess.run(command, cwd=folder, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, close_fds=False)
    if done.returncode != 0:
        raise PackageError(f"the requirements cannot be installed: {' '.join(done.stderr.split())}")
    return done.stdout


def add_base_packages(folder: Path) -> None:
    """As in Spark, an environment need not have PySpark. Its own packages come first."""
    packages = folder / "lib" / "python{}.{}".format(*sys.version_info) / "site-packages"
    if packages.is_dir() and packages.resolve().is_relative_to(folder.resolve()):
        bases = [path for path in [site.getusersitepackages(), *site.getsitepackages()] if path in sys.path]
        (packages / "zz_lake_base.pth").unlink(missing_ok=True)
        (packages / "zz_lake_base.pth").write_text("".join(f"import site; site.addsitedir({path!r})\n" for path in bases), encoding="utf-8")


def digest_file(path: str) -> str:
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while chunk := file.read(CHUNK_BYTES):
            digest.update(chunk)
    return digest.hexdigest()


def unpack(archive: IO[bytes], folder: Path) -> None:
    """Links may lead anywhere, as bin/python does. They are made last, so nothing is written through one."""
    links, left = {}, MAX_UNPACKED_BYTES
    for count, (name, mode, content) in enumerate(members(archive)):
        if name.startswith("/") or ".." in PurePosixPath(name).parts:
            raise PackageError(f"the archive has {name!r}, which is outside its folder: pack it with relative paths")
        if count >= MAX_MEMBERS:
            raise PackageError(f"the archive has more than {MAX_MEMBERS:,} files: put data into a store")
        path = folder / name
        (path if content is None else path.parent).mkdir(parents=True, exist_ok=True)
        if isinstance(content, str):
            links[path] = content
        elif content is not None:
            with content, open(path, "wb") as file:
                while chunk := content.read(CHUNK_BYTES):
                    if (left := left - len(chunk)) < 0:
                        raise PackageError(f"the archive has more than {MAX_UNPACKED_BYTES >> 30} GiB: put data into a store")
                    file.write(chunk)
            # Later runs get the same folder.
            path.chmod(0o500 if mode & 0o100 else 0o400)
    for path, target in links.items():
        if path.is_dir():
            raise PackageError(f"the archive has files below the link {path.relative_to(folder)}: pack them under their real paths")
        path.symlink_to(target)


def members(archive: IO[bytes]) -> Iterator[tuple[str, int, IO[bytes] | str | None]]:
    """The name and mode of each, with the content of a file, the target of a link, or None for a folder."""
    is_zip = archive.read(2) == b"PK"
    archive.seek(0)
    try:
        if is_zip:
            with zipfile.ZipFile(archive) as files:
                for entry in files.infolist():
                    mode, content = entry.external_attr >> 16, None if entry.is_dir() else files.open(entry)
                    yield entry.filename, mode, os.fsdecode(content.read(4096)) if content and stat.S_ISLNK(mode) else content
        else:
            with tarfile.open(fileobj=archive) as tar:
                for member in tar:
                    yield member.name, member.mode, member.linkname if member.issym() else tar.extractfile(member)
    except (zipfile.BadZipFile, tarfile.TarError, EOFError, KeyError) as error:
        raise PackageError(f"the archive cannot be read ({str(error).splitlines()[0]}): expected a .zip, .tar or .tar.gz file") from None
