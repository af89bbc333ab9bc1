"""`SparkContext`: one application, which owns a private gateway and the connections to it."""
from __future__ import annotations

import builtins
import getpass
import json
import os
import shutil
import sys
import threading
import time
import weakref
from collections.abc import Iterable, Iterator
from types import SimpleNamespace
from typing import Any, ClassVar, NoReturn

import pyspark
from pyspark.errors import IllegalArgumentException, PySparkRuntimeError
from pyspark.sql.connect.session import SparkSession as ConnectSession

from lake_spark import file_archive, hadoop, jvm, log4j, mounts, packages, settings
from lake_spark.client import Client
from lake_spark.errors import Substitute, unsupported
from lake_spark.gateway import Gateway, exit_code_for
from lake_spark.rdd import RDD, split_evenly
from lake_spark.rdd_stage import cluster_above_bytes, warn_of_one_host
from lake_spark.spark_files import SparkFiles
from lake_spark.status import StatusTracker
from lake_spark.variables import Accumulator, AccumulatorUpdates, Broadcast


class SparkContext(Substitute):
    """At most one is active in a process. After `stop()` another one can start."""

    _remedy = "use the SparkSession and DataFrames"
    _alternatives = {
        "cancelJobGroup": "use spark.addTag() and spark.interruptTag()",
        **dict.fromkeys(("hadoopFile", "newAPIHadoopFile", "sequenceFile", "pickleFile", "binaryRecords"), "use spark.read"),
    }
    _active_spark_context: ClassVar[SparkContext | None] = None
    _lock = threading.RLock()
    _system_properties: ClassVar[dict[str, str]] = {}
    # PySpark looks at these attributes of the class to see whether a JVM runs.
    _jvm: Any = None
    _gateway: Any = None

    version = pyspark.__version__
    pythonVer = f"{sys.version_info.major}.{sys.version_info.minor}"
    pythonExec = sys.executable

    def __init__(self, master: str | None = None, appName: str | None = None, sparkHome: str | None = None,
                 pyFiles: list[str] | None = None, environment: dict[str, str] | None = None, batchSize: int = 0,
                 serializer: object = None, conf: pyspark.SparkConf | None = None) -> None:
        chosen = {key: value for key, value in self._system_properties.items() if key.startswith("spark.")}
        chosen.update(conf.getAll() if conf else [])
        chosen.update({key: value for key, value in (("spark.master", master), ("spark.app.name", appName)) if value})
        chosen.update({f"spark.executorEnv.{name}": value for name, value in (environment or {}).items()})
        self._settings = settings.application_settings(chosen)
        prepared = packages.check_prepared(self._settings)
        self.master, self.appName, self.sparkHome = self._settings["spark.master"], self._settings["spark.app.name"], sparkHome
        self.startTime = int(time.time() * 1000)
        self._clients: list[Client] = []
        self._cached_frames: weakref.WeakSet[Any] = weakref.WeakSet()
        self._thread = threading.local()
        self._tracker = StatusTracker(self._thread)
        self._checkpoint_folder: str | None = None
        self._hadoop = hadoop.SessionConfiguration(self._settings, self._clients)
        self._jsc: jvm.JavaSparkContext | None = jvm.JavaSparkContext(self)
        self._jvm = jvm.JavaName("")
        self._gateway = SimpleNamespace(jvm=self._jvm)
        with self._lock:
            if active := SparkContext._active_spark_context:
                raise ValueError(f"Cannot run multiple SparkContexts at once; {active} exists: use SparkContext.getOrCreate()")
            self._start()
            try:
                for path in [*settings.split_list(self._settings.get("spark.submit.pyFiles")), *(pyFiles or [])]:
                    self.addPyFile(path)
                for path in settings.split_list(self._settings.get("spark.files")):
                    self.addFile(path)
                self._add_packages(prepared["folders"], prepared["spec"])
            except BaseException:
                self._stop(1)
                raise

    def _start(self) -> None:
        try:
            self._private_gateway = Gateway(self._settings)
        except RuntimeError as error:
            raise PySparkRuntimeError(str(error)) from None
        mounts.table = json.loads(self._settings[mounts.TABLE_SETTING])
        hadoop.FileSystem.branch = self._settings.get(settings.BRANCH)
        self.applicationId = self._settings["spark.app.id"] = self._private_gateway.application_id
        SparkFiles._root = os.path.join(self._private_gateway.folder, "files")
        self._has_cluster = self.master.startswith(("spark://", "lake://"))
        self._variables = dict(os.environ)
        self._modules: list[str] = []
        self._environment_archive: str | None = None
        # Lines of the program with the reasons why their work has stayed on this host.
        self._reported: set[tuple[str, str]] = set()
        self._updates = AccumulatorUpdates(self._private_gateway.folder)
        self.uiWebUrl = self._private_gateway.ui_url
        self.defaultParallelism = int(self._settings.get("spark.default.parallelism", self._private_gateway.cores))
        self.defaultMinPartitions = min(self.defaultParallelism, 2)
        self._conf = self.getConf()
        SparkContext._active_spark_context = self

    @classmethod
    def getOrCreate(cls, conf: pyspark.SparkConf | None = None) -> SparkContext:
        with cls._lock:
            return SparkContext._active_spark_context or cls(conf=conf)

    @classmethod
    def setSystemProperty(cls, key: str, value: str) -> None:
        cls._system_properties[key] = value

    def stop(self) -> None:
        """Ends the application. It counts as failed when an exception is on its way, as in `finally: spark.stop()`."""
        self._stop(Gateway.program_exit_code or exit_code_for(sys.exc_info()[1]))

    def _stop(self, exit_code: int) -> None:
        with self._lock:
            if self._jsc is None:
                return
            self._deactivate()
            try:
                for client in self._clients:
                    client.close()
                self._updates.apply()
            finally:
                self._private_gateway.stop(exit_code)
                SparkFiles._clear()

    def _deactivate(self) -> None:
        self._jsc = SparkContext._active_spark_context = None
        if getattr(ConnectSession._default_session, "client", None) in self._clients:
            ConnectSession._default_session = None
        if getattr(ConnectSession.getActiveSession(), "client", None) in self._clients:
            ConnectSession._active_session.session = None

    def _connect(self) -> Client:
        client = Client(self._private_gateway, self._settings, self._tracker)
        self._clients.append(client)
        client.set_all(self._settings)
        return client

    def _session(self) -> Any:
        return pyspark.sql.SparkSession.builder.getOrCreate()

    def getConf(self) -> pyspark.SparkConf:
        return pyspark.SparkConf().setAll(list(self._settings.items()))

    def setLogLevel(self, logLevel: str) -> None:
        """Sets the level of the program's own log4j loggers."""
        if logLevel.upper() not in log4j.LEVELS:
            raise IllegalArgumentException(f"{logLevel} is no log level: use one of {', '.join(log4j.LEVELS)}")
        log4j.Logger.getRootLogger().setLevel(logLevel.upper())

    def sparkUser(self) -> str:
        return os.environ.get("SPARK_USER") or getpass.getuser()

    def setLocalProperty(self, key: str, value: str | None) -> None:
        vars(self._thread)[key] = value

    def getLocalProperty(self, key: str) -> str | None:
        return vars(self._thread).get(key)

    def setJobDescription(self, value: str | None) -> None:
        self.setLocalProperty("spark.job.description", value)

    def setJobGroup(self, groupId: str | None, description: str | None, interruptOnCancel: bool = False) -> None:
        self.setLocalProperty("spark.jobGroup.id", groupId)
        self.setJobDescription(description)

    def statusTracker(self) -> StatusTracker:
        return self._tracker

    def cancelAllJobs(self) -> None:
        for client in self._clients:
            client.interrupt_all()

    def setCheckpointDir(self, dirName: str) -> None:
        """Only remembers the folder: the gateway keeps the rows of `checkpoint()` itself."""
        self._checkpoint_folder = dirName

    def getCheckpointDir(self) -> str | None:
        return self._checkpoint_folder

    def broadcast(self, value: Any) -> Broadcast[Any]:
        return Broadcast(value)

    def accumulator(self, value: Any, accum_param: Any = None) -> Accumulator[Any]:
        return Accumulator(value, accum_param, self._updates)

    def addFile(self, path: str, recursive: bool = False) -> None:
        self._add_file(path)
        self._pack_files()

    def addPyFile(self, path: str) -> None:
        self._modules.append(name := self._add_file(path))
        settings.add_to_module_path(SparkFiles._paths[name])
        self._pack_files()

    def addArchive(self, path: str) -> None:
        name, folder, _ = packages.unpack_archive(path, self._settings)
        SparkFiles._add(name, folder)
        self._pack_files()

    def _add_packages(self, folders: dict[str, str], spec: dict[str, Any] | None) -> None:
        if spec:
            self._environment_archive = spec.get("name")
            with open(os.path.join(self._private_gateway.folder, "interpreter.py"), "w", encoding="utf-8") as file:
                file.write(packages.worker_script(spec))
        for name, folder in folders.items():
            SparkFiles._add(name, folder)
            self._pack_files()
        if not folders or self._settings[packages.ARCHIVES] != settings.launch_settings()[packages.ARCHIVES]:
            for path in settings.split_list(self._settings.get(packages.ARCHIVES)):
                self.addArchive(path)

    def _pack_files(self) -> None:
        paths = {name: path for name, path in SparkFiles._paths.items() if name != self._environment_archive}
        if self._has_cluster and paths:
            file_archive.write(self._private_gateway.folder, paths, self._modules)

    def _add_file(self, location: str) -> str:
        location, _, alias = location.partition("#")
        name = alias or os.path.basename(location.partition("?")[0].rstrip("/"))
        path = settings.local_path(location)
        if path is None:
            path = os.path.join(SparkFiles.getRootDirectory(), name)
            with hadoop.open_url(location, self._hadoop) as source, open(path, "wb") as copy:
                shutil.copyfileobj(source, copy)
        elif not os.path.exists(path):
            raise hadoop.not_found(path)
        SparkFiles._add(name, path)
        return name

    def parallelize(self, c: Iterable[Any], numSlices: int | None = None) -> RDD[Any]:
        return RDD.from_items(self, c, self.defaultParallelism if numSlices is None else numSlices)

    def emptyRDD(self) -> RDD[Any]:
        return RDD(self, list, 0)

    def range(self, start: int, end: int | None = None, step: int = 1, numSlices: int | None = None) -> RDD[int]:
        numbers = builtins.range(0, start, step) if end is None else builtins.range(start, end, step)
        count = numSlices or self.defaultParallelism
        return RDD(self, lambda: split_evenly(numbers, count), count)

    def union(self, rdds: list[RDD[Any]]) -> RDD[Any]:
        return sum(rdds, self.emptyRDD())

    def textFile(self, name: str, minPartitions: int | None = None, use_unicode: bool = True) -> RDD[Any]:
        def read(path: str) -> Iterator[str]:
            return hadoop.read_lines(path, self._hadoop)

        lines = self._input_files(name).flatMap(read)
        return lines if use_unicode else lines.map(str.encode)

    def binaryFiles(self, path: str, minPartitions: int | None = None) -> RDD[Any]:
        return self._input_files(path).map(lambda file: (file, hadoop.read_bytes(file, self._hadoop, None)))

    def wholeTextFiles(self, path: str, minPartitions: int | None = None) -> RDD[Any]:
        return self._input_files(path).map(lambda file: (file, hadoop.read_bytes(file, self._hadoop, "detect").decode(errors="replace")))

    def _input_files(self, patterns: str) -> RDD[str]:
        files = hadoop.input_files(patterns, self._hadoop)
        if self._has_cluster and sum(file.getLen() for file in files) > cluster_above_bytes(self._settings):
            warn_of_one_host("the program itself reads the files of an RDD: use spark.read.text(…).rdd")
        return self.parallelize([str(file.getPath()) for file in files], max(len(files), 1))

    def __enter__(self) -> SparkContext:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<SparkContext master={self.master} appName={self.appName}>"

    def __reduce__(self) -> NoReturn:
        raise unsupported("the SparkContext inside a UDF", "pass the values that the function needs")


def stop_at_exit() -> None:
    if context := SparkContext._active_spark_context:
        # An interactive Python has `last_value` after any error, a program only after the one that ends it.
        error = None if hasattr(sys, "ps1") else getattr(sys, "last_value", None)
        context._stop(exit_code_for(error) if Gateway.program_exit_code is None else Gateway.program_exit_code)


def release_after_fork() -> None:
    """A forked child must neither stop its parent's gateway nor keep it alive."""
    SparkContext._lock = threading.RLock()
    if context := SparkContext._active_spark_context:
        context._private_gateway.close_pipes()
        context._deactivate()
