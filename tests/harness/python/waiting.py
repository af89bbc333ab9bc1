"""Waiting for a condition, with an end; and values that must be the expected ones."""
import sys
import time
from collections.abc import Callable
from typing import Any


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: expected {expected}, found {found}")


def waiter(seconds: float, pause: float) -> Callable[..., Any]:
    """A `wait_for` that looks every `pause` seconds, and gives up after `seconds` unless a call has its own limit."""
    def wait_for(what: str, condition: Callable[[], Any], seconds: float = seconds) -> Any:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if answer := condition():
                return answer
            time.sleep(pause)
        sys.exit(f"waited {seconds} s in vain for {what}")
    return wait_for
