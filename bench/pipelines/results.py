"""What was measured of a workload, and the ratios that follow from it."""
import dataclasses
import statistics
from typing import NamedTuple

from pipelines.workloads import PEERS, Workload

# In place of an engine: the peer with the least time for the workload.
BEST = "best"


class Measured(NamedTuple):
    seconds: float
    peak_mb: float
    # Data files of the answer.
    files: int
    # To S3, by their method.
    requests: dict[str, int]
    requests_at_once: int


class Limit(NamedTuple):
    """What limits.py prints."""
    read_mb: float
    written_mb: float
    bytes_s: float
    parquet_s: float


@dataclasses.dataclass
class Result:
    """All keys are engines."""
    workload: Workload
    # Only of engines that have finished all their runs.
    runs: dict[str, list[Measured]] = dataclasses.field(default_factory=dict)
    unfinished: dict[str, str] = dataclasses.field(default_factory=dict)
    differences: dict[str, str] = dataclasses.field(default_factory=dict)
    limit: Limit | None = None

    @property
    def best_peer(self) -> str:
        """Empty when no peer has the right answer."""
        return min(filter(self.has, PEERS), key=self.median, default="")

    def named(self, engine: str) -> str:
        return self.best_peer if engine == BEST else engine

    def median(self, engine: str, figure: str = "seconds") -> float:
        return statistics.median(getattr(run, figure) for run in self.runs[self.named(engine)])

    def ratio(self, shape: str, peer: str, figure: str = "seconds") -> float:
        return self.median(shape, figure) / self.median(peer, figure)

    def has(self, *engines: str) -> bool:
        """Whether they all have a time, with the right answer."""
        return all(engine in self.runs and engine not in self.differences for engine in map(self.named, engines))
