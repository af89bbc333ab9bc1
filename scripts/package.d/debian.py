"""The Debian package: the program, units of systemd for master, worker and gateway, their settings, and an example."""
import gzip
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

import archive
from release import NAMES, ROOT, SUMMARY, Release, notices

HERE = pathlib.Path(__file__).resolve().parent / "debian"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
PACKAGES = {"libgcc_s.so.1": "libgcc-s1", "libstdc++.so.6": "libstdc++6"}
GLIBC = ("libc.so.", "libm.so.", "libdl.so.", "libpthread.so.", "librt.so.", "ld-linux-")
DOCUMENTS = "usr/share/doc/lake"
# Settings that may hold secrets are read by systemd, as root.
SETTINGS = {"master.toml": 0o644, "worker.toml": 0o644, "gateway.toml": 0o644, "environment": 0o600}


def make(release: Release, folder: pathlib.Path, scratch: pathlib.Path) -> pathlib.Path:
    """Writes the package into `folder`."""
    if shutil.which("dpkg-deb") is None:
        sys.exit("scripts/package: dpkg-deb is missing: apt-get install dpkg, or ask for 'wheel' or 'tar' only")
    version = release.version.replace("-", "~") + "-1"
    architecture = ARCHITECTURES[release.needs.machine]
    root = scratch / "debian"
    for name, (mode, content) in files(release, version).items():
        _put(root / name, mode, content)
    for name in NAMES:
        (root / "usr/bin" / name).symlink_to("lake")
    installed = [path for path in sorted(root.rglob("*")) if path.is_file() and not path.is_symlink()]
    sums = "".join(f"{hashlib.md5(path.read_bytes()).hexdigest()}  {path.relative_to(root)}\n" for path in installed
                   if path.relative_to(root).parts[0] != "etc")
    kibibytes = sum((path.stat().st_size + 1023) // 1024 for path in installed)
    about = root / "DEBIAN"
    _put(about / "control", 0o644, control(release, version, architecture, kibibytes).encode())
    _put(about / "md5sums", 0o644, sums.encode())
    _put(about / "conffiles", 0o644, "".join(f"/etc/lake/{name}\n" for name in sorted(SETTINGS)).encode())
    for name in ("postinst", "prerm", "postrm"):
        _put(about / name, 0o755, (HERE / name).read_bytes())
    for path in [root, *root.rglob("*")]:
        os.utime(path, (release.moment, release.moment), follow_symlinks=False)
    package = folder / f"lake_{version}_{architecture}.deb"
    # Named, because distributions have other defaults.
    subprocess.run(["dpkg-deb", "--build", "--root-owner-group", "-Zxz", root, package], check=True,
                   stdout=subprocess.DEVNULL, env={**os.environ, "SOURCE_DATE_EPOCH": str(release.moment)})
    return package


def files(release: Release, version: str) -> dict[str, tuple[int, bytes | pathlib.Path]]:
    """What is installed, with its mode."""
    units = {f"usr/lib/systemd/system/{path.name}": (0o644, path.read_bytes()) for path in HERE.glob("*.service")}
    settings = {f"etc/lake/{name}": (mode, (HERE / name).read_bytes()) for name, mode in SETTINGS.items()}
    example = {f"{DOCUMENTS}/examples/retail/{name}": (0o644, content) for name, content in archive.example()}
    date = subprocess.run(["date", "--utc", "--rfc-email", f"--date=@{release.moment}"], check=True, capture_output=True,
                          text=True, env={**os.environ, "LC_ALL": "C"}).stdout.strip()
    changes = f"lake ({version}) stable; urgency=medium\n\n  * Release {release.version}.\n\n -- {maintainer()}  {date}\n"
    return {
        "usr/bin/lake": (0o755, release.program),
        **units, **settings, **example,
        **{name: (0o644, content) for name, content in (notices(DOCUMENTS) | release.manual_files(DOCUMENTS)).items()},
        f"{DOCUMENTS}/copyright": (0o644, (HERE / "copyright").read_bytes()),
        f"{DOCUMENTS}/changelog.gz": (0o644, _packed((ROOT / "CHANGELOG.md").read_bytes())),
        f"{DOCUMENTS}/changelog.Debian.gz": (0o644, _packed(changes.encode())),
        f"{DOCUMENTS}/sbom.spdx.json.gz": (0o644, _packed(release.bill)),
    }


def control(release: Release, version: str, architecture: str, kibibytes: int) -> str:
    """What dpkg and apt know of the package."""
    major, minor = release.needs.glibc()
    others = sorted({PACKAGES.get(library, library) for library in release.needs.libraries if not library.startswith(GLIBC)})
    unknown = [name for name in others if name not in PACKAGES.values()]
    if unknown:
        sys.exit(f"scripts/package: the program needs {', '.join(unknown)}, and no Debian package is known here that has it")
    depends = ", ".join([f"libc6 (>= {major}.{minor})", *others, "passwd"])
    return (f"Package: lake\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: {maintainer()}\n"
            f"Installed-Size: {kibibytes}\nDepends: {depends}\nRecommends: ca-certificates\nSection: database\nPriority: optional\n"
            f"Description: {SUMMARY[0].lower()}{SUMMARY[1:]}\n"
            " One job.toml says what is read, cleaned, checked and written. lake submit\n"
            " runs it in one process, or on a cluster of lake master and lake worker, and\n"
            " commits each table exactly once. No daemon starts before it is enabled.\n")


def maintainer() -> str:
    """As Debian's tools take it: from DEBFULLNAME and DEBEMAIL."""
    return f"{os.environ.get('DEBFULLNAME', 'Lake')} <{os.environ.get('DEBEMAIL', 'lake@lake.invalid')}>"


def _packed(content: bytes) -> bytes:
    return gzip.compress(content, 9, mtime=0)


def _put(path: pathlib.Path, mode: int, content: bytes | pathlib.Path) -> None:
    for folder in reversed(path.parents):
        if not folder.exists():
            folder.mkdir()
            folder.chmod(0o755)
    if isinstance(content, pathlib.Path):
        shutil.copyfile(content, path)
    else:
        path.write_bytes(content)
    path.chmod(mode)
