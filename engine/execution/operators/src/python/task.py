"""What a function finds around it: its program's files and variables, `TaskContext` and accumulators.

`worker.py` loads this text as the module `lake_task`, by which name pickled accumulators find it."""
import builtins
import copy
import errno
import importlib
import io
import os
import re
import socket
import sys
import sysconfig
import tempfile
import traceback
import zipfile
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NoReturn

CREDENTIALS = ("AWS_", "AZURE_", "GOOGLE_", "PG")
LIBRARIES = ("<frozen", *map(sysconfig.get_path, ("stdlib", "purelib", "platlib")),
             *(path for path in sys.path if path.endswith(("site-packages", "dist-packages"))))
Environment: Any = type(os.environ)
get_variable, variable_names = Environment.__getitem__, Environment.__iter__
LOOKS = {name: getattr(os, name) for name in ("stat", "lstat", "scandir", "listdir")}
OPEN = open
WRAPPERS = (__name__, "os", "collections", "genericpath", "posixpath", "glob", "pathlib", "configparser")
UNREACHABLE = (errno.ENETUNREACH, errno.EHOSTUNREACH, errno.ETIMEDOUT)
# What database drivers, boto, NLTK and spaCy say of a server, keys or data that they do not find.
LIBRARY_ERRORS = re.compile(r"OperationalError.*(connection to server|connect to|translate host|unable to open)|NoCredentialsError|"
                            r"LookupError.*NLTK|OSError.*\[E050\]")
# By working directory, the names of the program's files.
unpacked: dict[str, set[str]] = {}
pyspark: Any = importlib.import_module("pyspark")
cloudpickle: Any = importlib.import_module("pyspark.cloudpickle")
# By the id of an accumulator, what was added since the last answer.
updates: dict[str, Any] = {}


class Accumulator:
    def __init__(self, key: str, zero: Any, combine: Callable[[Any, Any], Any]) -> None:
        self.key, self.zero, self.combine = key, zero, combine

    def add(self, term: Any) -> None:
        updates[self.key] = self.combine(updates[self.key] if self.key in updates else copy.deepcopy(self.zero), term)

    def __iadd__(self, term: Any) -> "Accumulator":
        self.add(term)
        return self

    @property
    def value(self) -> NoReturn:
        raise RuntimeError("the value of an accumulator cannot be read in a task: read it in the program")


def take_updates() -> bytes:
    pickled: bytes = cloudpickle.dumps(updates)
    updates.clear()
    return pickled


def is_one_of_many() -> bool:
    """Whether the engine has chosen the partitions, of which some may be empty."""
    context = pyspark.TaskContext.get()
    return bool(context.stageId() or context.partitionId())


def set_context(stage: int, partition: int, attempt: int, earlier_attempts: int) -> None:
    vars(pyspark.TaskContext._getOrCreate()).update(
        _stageId=stage, _partitionId=partition, _taskAttemptId=attempt, _attemptNumber=earlier_attempts, _cpus=1, _localProperties={},
        _resources={})


class NeedsProgramHost(BaseException):
    """A function would do something else on this worker than on its program's host. It counts although the function catches it."""

    raised: "NeedsProgramHost | None" = None

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        NeedsProgramHost.raised = self


def install(declared: "dict[str, str | None]", inherited: list[str], archive: bytes) -> None:
    """Unpacks a program's files into a new working directory. The archive's comment has the entries of the module path."""
    root = os.environ["LAKE_SPARK_FILES"] = tempfile.mkdtemp()
    os.chdir(root)
    sys.dont_write_bytecode = True
    os.environ.update({name: value for name, value in declared.items() if value is not None})
    watch_variables({*declared, *(name for name in inherited if name.startswith(CREDENTIALS))}, set(inherited))
    if archive:
        with zipfile.ZipFile(io.BytesIO(archive)) as files:
            if not files.namelist():
                raise NeedsProgramHost("the files of the program are too large to travel")
            for member in files.infolist():
                os.chmod(files.extract(member, root), 0o700)
            sys.path[:0] = [os.path.join(root, name) for name in ["", *files.comment.decode().splitlines()]]
    vars(os).update({name: PathWatch(os.__name__, name, look) for name, look in LOOKS.items()})
    vars(builtins)["open"] = vars(io)["open"] = PathWatch(io.__name__, "open", OPEN)
    unpacked[root] = set(os.listdir(root))
    # For modules that import it themselves. pyspark-client has none, and Spark's asks a JVM.
    pyspark.SparkFiles = SimpleNamespace(get=lambda name: os.path.join(root, name), getRootDirectory=lambda: root)


def watch_variables(for_all: set[str], for_own_code: set[str]) -> None:
    """A variable that only the program has must not silently take its default. Libraries look at many that change no result."""
    def get(environment: Any, name: str) -> Any:
        try:
            return get_variable(environment, name)
        except KeyError:
            if name in for_all or (name in for_own_code and is_own_call()):
                raise NeedsProgramHost(f"it reads the variable {name}") from None
            raise

    def names(environment: Any) -> Any:
        if is_own_call():
            raise NeedsProgramHost("it reads all variables")
        return variable_names(environment)

    Environment.__getitem__, Environment.__iter__ = get, names


class PathWatch:
    """`exists()`, `glob()` and a guarded `open()` must not silently miss what is in the program's working directory."""

    def __init__(self, module: str, name: str, look: Callable[..., Any]) -> None:
        self.__module__, self.__name__, self.__qualname__, self.__wrapped__ = module, name, name, look

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        is_listing = self.__name__ in ("scandir", "listdir")
        if is_listing and str(arguments[0] if arguments else options.get("path", ".")) in (".", "./") and is_own_call():
            raise NeedsProgramHost("it lists the working directory")
        try:
            return self.__wrapped__(*arguments, **options)
        except FileNotFoundError as error:
            if error.filename and not os.path.isabs(error.filename) and is_own_call():
                raise NeedsProgramHost(f"it looks for {error.filename} in the working directory") from None
            raise

    def __reduce__(self) -> str:
        """It is pickled by name, as the function that it stands for."""
        return self.__name__


def is_own_call() -> bool:
    """Whether the program's code has called the watched function, and not a library."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    callers = (frame for frame in frames if frame.f_globals.get("__name__", "").partition(".")[0] not in WRAPPERS)
    return not next((frame.f_code.co_filename for frame in callers), "<frozen").startswith(LIBRARIES)


def check_host() -> None:
    if NeedsProgramHost.raised:
        raise NeedsProgramHost.raised
    for root, names in unpacked.items():
        if new := set(os.listdir(root)) - names:
            raise NeedsProgramHost(f"it writes {min(new)} into the working directory")


def lacks_something(error: BaseException) -> bool:
    """Whether a module, a file or a server is missing, which the program's own host may have."""
    kinds = (ImportError, FileNotFoundError, PermissionError, ConnectionRefusedError, socket.gaierror)
    is_missing = isinstance(error, kinds) or (isinstance(error, OSError) and error.errno in UNREACHABLE) or bool(LIBRARY_ERRORS.match(repr(error)))
    return bool(NeedsProgramHost.raised) or is_missing or (error.__context__ is not None and lacks_something(error.__context__))
