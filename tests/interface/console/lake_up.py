"""`lake up` in a folder that is also its home."""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
from collections.abc import Iterator

from project import PROGRAMS, TIMEOUT_SECONDS

import processes


class LakeUp:
    def __init__(self, folder: pathlib.Path, *options: str) -> None:
        self.folder, self.output = folder, folder / "up.out"
        self.environment = {**os.environ, "XDG_CONFIG_HOME": str(folder / "home")}
        with self.output.open("w") as output:
            self.process = subprocess.Popen([PROGRAMS / "lake", "up", *options], cwd=folder, env=self.environment, stdout=output,
                                            stderr=subprocess.STDOUT, start_new_session=True)

    def printed(self, pattern: str) -> str:
        processes.wait_for("the daemons", lambda: "Ctrl-C" in self.output.read_text() or self.process.poll() is not None)
        found = re.search(pattern, self.output.read_text())
        assert found, self.output.read_text()
        return found.group(1)

    @property
    def url(self) -> str:
        return self.printed(r"Open (http://[^/]+)")

    @property
    def link(self) -> str:
        """It signs in one browser."""
        return self.printed(r"Open (\S+)")

    def submit(self, *arguments: object, exit_code: int = 0) -> str:
        command = [str(word) for word in (PROGRAMS / "lake", "submit", "--master", self.printed(r"--master (\S+)"), *arguments)]
        done = subprocess.run(command, cwd=self.folder, env=self.environment, text=True, capture_output=True, timeout=TIMEOUT_SECONDS)
        assert done.returncode == exit_code, done.stdout + done.stderr
        return done.stdout

    def run(self, *arguments: object, exit_code: int = 0) -> str:
        """Submits, and returns the address of the run's page."""
        answer = json.loads(self.submit("--output", "json", *arguments, exit_code=exit_code))
        return f"{self.url}/applications/{answer['app_id']}"

    def detached(self, *arguments: object) -> str:
        """The same without waiting."""
        return self.run("--no-wait", *arguments)


@contextlib.contextmanager
def start(folder: pathlib.Path) -> Iterator[LakeUp]:
    """On free ports."""
    lake = LakeUp(folder, "--port", "0", "--python", sys.executable)
    try:
        lake.printed("(Lake is up)")
        yield lake
    finally:
        lake.process.send_signal(signal.SIGINT)
        lake.process.wait(TIMEOUT_SECONDS)
