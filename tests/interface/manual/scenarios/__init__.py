"""For each page, a function with its name that prepares what the page takes for granted, and checks what it has done."""
import pathlib
from collections.abc import Callable

from reader import Reader
from scenarios import clients, clusters, jobs, programs, tables


def find_scenario(page: pathlib.Path) -> Callable[[Reader], None] | None:
    name = f"page_{page.stem.lower().replace('-', '_')}"
    return next((getattr(module, name) for module in (clients, clusters, jobs, programs, tables) if hasattr(module, name)), None)
