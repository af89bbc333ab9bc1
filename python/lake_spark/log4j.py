"""The loggers that programs get through `_jvm`. They write to stderr in the layout of Spark."""
from __future__ import annotations

import sys
import time
from functools import partialmethod
from types import SimpleNamespace
from typing import ClassVar

from lake_spark.errors import Substitute

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")
Level = SimpleNamespace(**{name: name for name in LEVELS}, toLevel=lambda name: name.upper() if name.upper() in LEVELS else "DEBUG")


class Logger(Substitute):
    """Also stands for `LogManager` and SLF4J's `LoggerFactory`."""

    _remedy = "use Python's logging"
    _levels: ClassVar[dict[str, str]] = {"": "INFO"}

    def __init__(self, name: str) -> None:
        self._name = name

    @staticmethod
    def getLogger(name: str = "") -> Logger:
        return Logger(str(name))

    getRootLogger = getLogger

    def getName(self) -> str:
        return self._name or "root"

    def setLevel(self, level: str) -> None:
        self._levels[self._name] = level

    def getEffectiveLevel(self) -> str:
        name = self._name
        while name not in self._levels:
            name = name.rpartition(".")[0]
        return self._levels[name]

    getLevel = getEffectiveLevel

    def isEnabledFor(self, level: str) -> bool:
        return LEVELS.index(level) >= LEVELS.index(self.getEffectiveLevel())

    def log(self, level: str, message: object, *arguments: object) -> None:
        if self.isEnabledFor(level):
            text = str(message)
            for argument in arguments:
                text = text.replace("{}", str(argument), 1) if "{}" in text else f"{text} {argument}"
            print(time.strftime("%y/%m/%d %H:%M:%S"), level, f"{self.getName()}: {text}", file=sys.stderr)

    trace = partialmethod(log, "TRACE")
    debug = partialmethod(log, "DEBUG")
    info = partialmethod(log, "INFO")
    warn = partialmethod(log, "WARN")
    error = partialmethod(log, "ERROR")
    fatal = partialmethod(log, "FATAL")
    isDebugEnabled = partialmethod(isEnabledFor, "DEBUG")
    isInfoEnabled = partialmethod(isEnabledFor, "INFO")
