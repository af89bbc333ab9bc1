"""What scripts need of this machine: whatever is missing is named at once with what installs it, before anything runs."""
import argparse
import os
import pathlib
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[3]
INSTALLED_BY = {
    "apt-get": "a Debian with its package lists (apt-get update)",
    "cargo": "a Rust toolchain of rust-version in Cargo.toml or newer (rustup)",
    "cc": "apt-get install build-essential",
    "chromium": "apt-get install chromium",
    "curl": "apt-get install curl",
    "docker-engine": "one that answers `docker info`",
    "ip": "apt-get install iproute2",
    "java": "apt-get install default-jre-headless",
    "java-17": "apt-get install openjdk-17-jre-headless",
    "jdbc": "apt-get install default-jdk-headless libpostgresql-jdbc-java",
    "micromamba": "the installer of conda-forge's packages, from mamba-org",
    "mvn": "apt-get install maven",
    "nft": "apt-get install nftables",
    "npm": "apt-get install npm",
    "odbc": "apt-get install unixodbc odbc-postgresql",
    "openssl": "apt-get install openssl",
    "postgresql": "apt-get install postgresql",
    "python3.11": "apt-get install python3.11-venv, or uv python install 3.11",
    "python3-venv": "apt-get install python3-venv",
    "root": "run it with sudo",
    "spark-golden-files": "see scripts/test spark-sql --help",
    "unshare": "apt-get install util-linux",
    "xxd": "apt-get install xxd",
}
FOR_BUILDING = ["cargo", "cc"]
# For PySpark 3.5, dbt 1.11 and the Airflow of the image, which do not run on the Python of .python-version.
OLDER_PYTHON = "python3.11"


def is_there(name: str) -> bool:
    if name == "postgresql":
        return any(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres")) and shutil.which("psql") is not None
    if name == "root":
        return os.geteuid() == 0
    if name == "docker-engine":
        return is_there("docker") and subprocess.run(["timeout", "10", "docker", "info"], capture_output=True).returncode == 0
    if name == "spark-golden-files":
        return (ROOT.parent / "shared/suites/spark-sql/run").exists()
    if name == "jdbc":
        return shutil.which("javac") is not None and pathlib.Path("/usr/share/java/postgresql.jar").exists()
    if name == "java-17":
        return bool(java_homes("17"))
    if name == OLDER_PYTHON:
        # A version manager has a program of this name also while that version is switched off.
        return bool(shutil.which(name)) and subprocess.run([name, "-c", "import ensurepip"], capture_output=True).returncode == 0
    if name == "odbc":
        return any(pathlib.Path("/usr/lib").glob("*/odbc/psqlodbcw.so"))
    if name == "python3-venv":
        return subprocess.run([sys.executable, "-c", "import ensurepip, venv"], capture_output=True).returncode == 0
    return shutil.which(name) is not None


def need(names: list[str]) -> None:
    """Ends the script when something is missing."""
    missing = [name for name in dict.fromkeys(names) if not is_there(name)]
    if missing:
        sys.exit("missing on this machine:\n" + "\n".join(f"  {name}: {INSTALLED_BY[name]}" for name in missing))


def java_homes(version: str) -> list[pathlib.Path]:
    return sorted(java.parents[1] for java in pathlib.Path("/usr/lib/jvm").glob(f"*-{version}-*/bin/java"))


def java_17() -> pathlib.Path:
    """JAVA_HOME for servers that do not start on a later Java, and for Spark where its digits of floats are compared."""
    need(["java-17"])
    return java_homes("17")[0]


def need_programs(folder: pathlib.Path, names: list[str]) -> None:
    """Ends the script when programs of ours are missing."""
    missing = [name for name in names if not (folder / name).exists()]
    if missing:
        sys.exit(f"no {', '.join(missing)} in {folder}: leave out --no-build and LAKE_BIN to have them built")


def chosen_programs(about: str | None, default: pathlib.Path, names: list[str]) -> pathlib.Path:
    """The folder of `--programs`, for a suite without other options. From here on SIGTERM ends the script as an error does."""
    command = f"scripts/test {pathlib.Path(sys.argv[0]).resolve().parent.name}"
    parser = argparse.ArgumentParser(command, description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--programs", type=pathlib.Path, default=os.environ.get("LAKE_BIN", default), metavar="FOLDER",
                        help="where the programs are; default: LAKE_BIN, or those of scripts/build")
    folder: pathlib.Path = parser.parse_args().programs.resolve()
    need_programs(folder, names)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    return folder


def has_modules(python: pathlib.Path, modules: list[str]) -> bool:
    # pyspark-client takes a program without a file for one of its own tests, and then looks for SPARK_HOME.
    program = f"__file__ = 'modules'; import {', '.join(modules)}"
    return python.exists() and subprocess.run([python, "-c", program], capture_output=True).returncode == 0


def python_with(python: pathlib.Path, modules: list[str], packages: list[str], base: str = sys.executable) -> None:
    """Makes the environment of this Python from `base`, unless it has the modules."""
    if has_modules(python, modules):
        return
    folder = python.parent.parent
    if python.exists() and not (folder / "pyvenv.cfg").exists():
        sys.exit(f"{python} lacks {' or '.join(modules)} and is no virtual environment: install them there, or unset "
                 "LAKE_TEST_PYTHON to have one made")
    need([OLDER_PYTHON if base == OLDER_PYTHON else "python3-venv"])
    print(f"installing {', '.join(packages)} in {folder}", flush=True)
    subprocess.run([base, "-m", "venv", folder], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", *packages], check=True)


def prepare_test_python(packages: str = "packages") -> None:
    """Makes the environment of the tests, with PySpark's client and delta-spark, unless LAKE_TEST_PYTHON names another."""
    if "LAKE_TEST_PYTHON" not in os.environ:
        subprocess.run([ROOT / "scripts/lib/prepare", packages, "python"], check=True)


def run_main(main: Callable[[], None]) -> None:
    """Runs the script; when a program that it started fails, one sentence says which."""
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(failure_of(error))
    except KeyboardInterrupt:
        sys.exit(130)


def failure_of(error: subprocess.CalledProcessError) -> str:
    """The program, its exit code and its last lines."""
    words = " ".join(str(word) for word in error.cmd) if isinstance(error.cmd, list) else str(error.cmd)
    said = (error.stderr or "").strip().splitlines()[-10:]
    return "\n".join([f"failed with exit code {error.returncode}: {words[:300]}", *said])
