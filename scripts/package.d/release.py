"""What every package is made of: the program, stripped, with its version, its time, its bill of materials and its manual."""
import dataclasses
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tomllib

import elf

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
# What the program is called by beside `lake`, and acts as.
NAMES = ("lake-gateway", "lake-master", "lake-submit", "lake-worker")
SUMMARY = "Medallion jobs on Delta Lake: a small native cluster, and jobs in one process"
LICENSE = "Apache-2.0"
# Files at the top of the checkout that every package carries.
NOTICES = ("LICENSE", "SECURITY.md")


@dataclasses.dataclass(frozen=True)
class Release:
    """One program, ready to be packed."""

    program: pathlib.Path
    version: str
    # Seconds since 1970: the time of every packed file, so that the same input gives the same bytes.
    moment: int
    needs: elf.Needs
    bill: bytes
    # The folder of the site.
    manual: pathlib.Path

    def manual_files(self, folder: str) -> dict[str, bytes]:
        """The files of the site, by their paths in `manual` below this folder of a package."""
        paths = sorted(path for path in self.manual.rglob("*") if path.is_file())
        return {f"{folder}/manual/{path.relative_to(self.manual).as_posix()}": path.read_bytes() for path in paths}


def make(program: pathlib.Path, manual: pathlib.Path, scratch: pathlib.Path) -> Release:
    """Checks the program and strips a copy of it into `scratch`."""
    try:
        needs = elf.read(program)
        needs.glibc()
    except (OSError, ValueError) as error:
        sys.exit(f"scripts/package: {program} cannot be packed: {error}")
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    check_version(program, version, needs.machine)
    stripped = scratch / "lake"
    strip(program, stripped, needs.machine)
    moment = source_time()
    bill = subprocess.run([ROOT / "scripts/package.d/sbom"], check=True, stdout=subprocess.PIPE,
                          env={**os.environ, "SOURCE_DATE_EPOCH": str(moment)}).stdout
    return Release(stripped, version, moment, needs, bill, manual)


def notices(folder: str) -> dict[str, bytes]:
    """The licence and the security policy, by their paths in this folder of a package."""
    return {f"{folder}/{name}": (ROOT / name).read_bytes() for name in NOTICES}


def check_version(program: pathlib.Path, version: str, machine: str) -> None:
    """A program of another release, or another program, must not get this one's name. One for another machine is believed."""
    if machine != platform.machine():
        return
    try:
        answer = subprocess.run([program, "--version"], check=False, capture_output=True, text=True, timeout=60)
    except (OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"scripts/package: {program} does not run here: {error}")
    found = answer.stdout.strip() or answer.stderr.strip()
    if found != f"lake {version}":
        sys.exit(f"scripts/package: {program} --version says '{found[:100]}': expected 'lake {version}'; build it with "
                 "'cargo build --release --locked -p lake'")


def strip(program: pathlib.Path, to: pathlib.Path, machine: str) -> None:
    """Copies it without symbols and what debuggers need, with the tool for its machine."""
    tool = "strip" if machine == platform.machine() else f"{machine}-linux-gnu-strip"
    if shutil.which(tool) is None:
        package = "binutils" if tool == "strip" else f"binutils-{machine.replace('_', '-')}-linux-gnu"
        sys.exit(f"scripts/package: {tool} is missing: apt-get install {package}")
    subprocess.run([tool, "--strip-all", "-o", to, program], check=True)
    to.chmod(0o755)


def source_time() -> int:
    """SOURCE_DATE_EPOCH, or when the sources were committed."""
    given = os.environ.get("SOURCE_DATE_EPOCH")
    if given is not None:
        if not re.fullmatch(r"\d{1,10}", given):
            sys.exit(f"scripts/package: SOURCE_DATE_EPOCH is '{given}': expected seconds since 1970")
        return int(given)
    try:
        answer = subprocess.run(["git", "log", "-1", "--format=%ct"], cwd=ROOT, check=True, capture_output=True, text=True)
        return int(answer.stdout)
    except (OSError, subprocess.CalledProcessError, ValueError):
        return int((ROOT / "Cargo.lock").stat().st_mtime)
