"""The settings that a program starts with, and the paths in them. Nothing here imports PySpark."""
from __future__ import annotations

import importlib
import json
import os
import re
import shlex
import sys
import time
import zoneinfo
from collections.abc import Iterator
from xml.etree import ElementTree

from lake_spark import mounts
from lake_spark.iceberg import implied_settings

SCHEME = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*):")
BRANCH = "spark.lake.branch"
USE_METASTORE = "spark.lake.useMetastore"
METASTORE_PROPERTIES = ("hive.metastore.uris", "hive.metastore.sasl.enabled", "hive.metastore.use.SSL", "metastore.catalog.default")
SPARK_WAREHOUSE = "spark-warehouse"
SUBMIT_OPTIONS = {"--branch": BRANCH, "--master": "spark.master", "--name": "spark.app.name", "--py-files": "spark.submit.pyFiles",
                  "--files": "spark.files", "--packages": "spark.jars.packages", "--jars": "spark.jars",
                  "--driver-memory": "spark.driver.memory", "--driver-java-options": "spark.driver.extraJavaOptions"}
SITE_FOLDERS = ("HADOOP_CONF_DIR", "YARN_CONF_DIR")
S3_SCHEMES = ("s3", "s3a", "s3n")
AZURE_SCHEMES = ("abfss", "abfs", "az")
# The beginnings of the settings that the gateway has once for all sessions, by the schemes that they are for.
STORE_SETTINGS = {S3_SCHEMES: ("fs.s3a.",), AZURE_SCHEMES: ("fs.azure.",), ("gs",): ("fs.gs.", "google.cloud.")}


def is_for_store(name: str, scheme: str | None = None) -> bool:
    """Whether this setting of Hadoop is for the stores of a scheme, or for any store."""
    return any(name.startswith(beginnings) for schemes, beginnings in STORE_SETTINGS.items() if scheme is None or scheme in schemes)


def application_settings(chosen: dict[str, str]) -> dict[str, str]:
    """Defaults, overridden by the settings of the launch, overridden by those that the program has `chosen`."""
    defaults = {"spark.master": os.environ.get("MASTER") or "local[*]", "spark.submit.deployMode": "client",
                "spark.app.name": os.path.basename(sys.argv[0]) if sys.argv and sys.argv[0].endswith(".py") else "pyspark-shell"}
    settings = {**defaults, **site_settings(), **launch_settings(), **chosen}
    if BRANCH in launch_settings():
        # A program must not leave the branch that it was started on.
        settings[BRANCH] = launch_settings()[BRANCH]
    if settings.get(USE_METASTORE, "").strip().lower() == "true":
        settings = {**metastore_settings(), **settings}
    settings.update(implied_settings(settings))
    settings["spark.sql.warehouse.dir"] = warehouse_location(settings)
    settings[mounts.TABLE_SETTING] = json.dumps(mounts.parse(settings.get(mounts.SETTING, ""), settings["spark.sql.warehouse.dir"]))
    jvm_zone = re.search(r"-Duser\.timezone=[\"']?([^\s\"']+)", settings.get("spark.driver.extraJavaOptions", ""))
    host_zone = settings.setdefault("spark.lake.hostTimeZone", host_time_zone())
    settings.setdefault("spark.sql.session.timeZone", settings.setdefault("spark.lake.jvmTimeZone", jvm_zone[1] if jvm_zone else host_zone))
    return settings


def warehouse_location(settings: dict[str, str]) -> str:
    """As in Spark, a configured folder without a scheme is in the default file system, and the default folder is on this host."""
    folder = settings.get("spark.sql.warehouse.dir")
    # Iceberg's session catalog has a setting of its own, which must not hide the tables of earlier runs.
    if not folder and settings.get("spark.sql.catalog.spark_catalog.type") == "hadoop" and not os.path.isdir(SPARK_WAREHOUSE):
        folder = settings.get("spark.sql.catalog.spark_catalog.warehouse")
    default = settings.get("spark.hadoop.fs.defaultFS", "file:///")
    if folder and ":/" not in folder and not default.startswith("file:"):
        scheme, _, rest = default.partition("://")
        if folder.startswith("/") and any(scheme in schemes for schemes in STORE_SETTINGS):
            return f"{scheme}://{rest.partition('/')[0]}{folder}"
        print(f"warning: the warehouse '{folder}' is on this host, and not in fs.defaultFS: give spark.sql.warehouse.dir a whole URL",
              file=sys.stderr)
    return absolute_path(folder or default_warehouse(settings) or SPARK_WAREHOUSE)


def default_warehouse(settings: dict[str, str]) -> str | None:
    """That of the deployment, unless the program has tables of its own, or would not reach it with its own settings for stores."""
    root = settings.get("spark.lake.defaultWarehouse") or os.environ.get("LAKE_DEFAULT_WAREHOUSE")
    if not root:
        return None
    if os.path.isdir(SPARK_WAREHOUSE):
        print(f"note: named tables stay in ./{SPARK_WAREHOUSE}, and not in the default warehouse {root}", file=sys.stderr)
        return None
    if root.partition(":")[0] in S3_SCHEMES and has_own_s3(settings):
        print(f"note: the default warehouse {root} is not used, because the program has its own fs.s3a.endpoint or key", file=sys.stderr)
        return None
    print(f"note: named tables are in {root}, the default warehouse (LAKE_DEFAULT_WAREHOUSE)", file=sys.stderr)
    return root


def has_own_s3(settings: dict[str, str]) -> bool:
    """Whether the settings name another server or account than the environment does."""
    def host(endpoint: str) -> str:
        return endpoint.rpartition("://")[2].rstrip("/")

    endpoint, key = (settings.get(f"spark.hadoop.fs.s3a.{name}") for name in ("endpoint", "access.key"))
    endpoints = [host(os.environ.get(name, "")) for name in ("AWS_ENDPOINT", "AWS_ENDPOINT_URL")]
    return bool(endpoint and host(endpoint) not in endpoints or key and key != os.environ.get("AWS_ACCESS_KEY_ID"))


def launch_settings() -> dict[str, str]:
    """What spark-submit has passed on. Without it, spark-defaults.conf and PYSPARK_SUBMIT_ARGS, as in classic PySpark."""
    if submitted := os.environ.get("LAKE_SPARK_CONF"):
        return json.loads(submitted)
    home = os.environ.get("SPARK_HOME")
    folder = os.environ.get("SPARK_CONF_DIR") or (home and os.path.join(home, "conf"))
    path = folder and os.path.join(folder, "spark-defaults.conf")
    defaults = read_properties(path) if path and os.path.isfile(path) else {}
    settings = {}
    words = shlex.split(os.environ.get("PYSPARK_SUBMIT_ARGS", ""))
    words = [part for word in words for part in (word.split("=", 1) if word.startswith("--") else [word])]
    for option, argument in zip(words, words[1:]):
        if option in ("--conf", "-c"):
            key, _, value = argument.partition("=")
            settings[key] = value
        elif option == "--properties-file":
            defaults = read_properties(argument)
        elif option in SUBMIT_OPTIONS:
            settings[SUBMIT_OPTIONS[option]] = argument
    return {**defaults, **settings}


def site_settings() -> dict[str, str]:
    """What core-site.xml says about where files are."""
    settings = {}
    for name, value in site_properties("core-site.xml"):
        if is_for_store(name):
            settings[f"spark.hadoop.{name}"] = value
        elif name in ("fs.defaultFS", "fs.default.name") and not value.startswith("file:"):
            settings["spark.hadoop.fs.defaultFS"] = value
    return settings


def metastore_settings() -> dict[str, str]:
    """What hive-site.xml says about the way to the metastore."""
    return {f"spark.hadoop.{name}": value for name, value in site_properties("hive-site.xml") if name in METASTORE_PROPERTIES}


def site_properties(file: str) -> Iterator[tuple[str, str]]:
    """Those with a value. Spark takes the first such file on its class path."""
    home = os.environ.get("SPARK_HOME")
    folders = [os.environ.get("SPARK_CONF_DIR") or (home and os.path.join(home, "conf")), *map(os.environ.get, SITE_FOLDERS)]
    path = next(filter(os.path.isfile, (os.path.join(folder, file) for folder in folders if folder)), None)
    if path is None:
        return
    try:
        root = ElementTree.parse(path).getroot()
    except ElementTree.ParseError as error:
        raise ValueError(f"{path} is no XML ({error}): correct or remove it") from None
    if root.find(".//{*}include") is not None:
        raise ValueError(f"{path} includes another file, which Lake does not read: copy its properties into it")
    for entry in root.iter("property"):
        name, value = (entry.findtext(part, entry.get(part, "")).strip() for part in ("name", "value"))
        value = re.sub(r"\$\{env\.(\w+)(?::?-([^}]*))?\}", lambda match: os.environ.get(match[1]) or match[2] or "", value)
        if value:
            yield name, value


def read_properties(path: str) -> dict[str, str]:
    with open(path, encoding="utf-8") as file:
        text = re.sub(r"\\\n[ \t]*", "", file.read())
    pairs = re.findall(r"^[ \t]*(spark\.[^\s=:]+)[ \t]*[=:]?(.*)$", text, re.MULTILINE)
    return {key: re.sub(r"\\(\W)", r"\1", value.strip()) for key, value in pairs}


def host_time_zone() -> str:
    """The name of this process's zone, or its current offset where it has no name."""
    names = [os.environ["TZ"].lstrip(":")] if "TZ" in os.environ else [os.path.realpath("/etc/localtime")]
    if "TZ" not in os.environ and os.path.isfile("/etc/timezone"):
        with open("/etc/timezone") as file:
            names.append(file.read().strip())
    for name in names:
        name = re.sub(r".*/zoneinfo/(posix/)?", "", os.path.realpath(name)) if name.startswith("/") else name
        try:
            zoneinfo.ZoneInfo(name)
        except (KeyError, ValueError, OSError):
            continue
        return "UTC" if name == "Etc/UTC" else name
    offset = time.strftime("%z")
    return "UTC" if offset == "+0000" else f"{offset[:3]}:{offset[3:]}"


def absolute_path(path: str) -> str:
    """Resolves a relative path now, because the program may change its folder before the path is read."""
    if not path or SCHEME.match(path):
        return path
    absolute = os.path.abspath(path)
    return absolute if path.startswith("/") or mounts.resolve(absolute) == absolute else f"file:{absolute}"


def local_path(location: str) -> str | None:
    """The path on this host, or None for the URL of another place."""
    path = re.sub(r"^(file|local):(//(localhost)?(?=/))?", "", mounts.resolve(location))
    return None if SCHEME.match(path) else os.path.abspath(path)


def split_list(value: str | None) -> list[str]:
    return [item.strip() for item in (value or "").split(",") if item.strip()]


def add_to_module_path(path: str) -> None:
    """Makes a module, or the modules of an archive or a folder, importable."""
    if not os.path.exists(path):
        raise FileNotFoundError(f"the Python file {path} does not exist: correct --py-files or addPyFile()")
    entry = os.path.dirname(path) if path.endswith(".py") else path
    if entry not in sys.path[1:]:
        # The neighbours of a single file must not hide other modules.
        sys.path.insert(1 if entry == path else len(sys.path), entry)
    importlib.invalidate_caches()
