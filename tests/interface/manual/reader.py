"""Someone who follows a page from top to bottom, in one terminal. Daemons get further ones."""
import pathlib
import re
import signal
import subprocess
import textwrap
import urllib.request
from collections.abc import Callable

from blocks import Block, read_blocks
from sandbox import HOME
from waiting import waiter

TIMEOUT_SECONDS = 180
DAEMON = re.compile(r"lake (up|master|worker|gateway)(?! (init|members|audit|drain|user)\b)\b")
# Masters on several hosts may name the same folder.
WITH_OWN_DATA_DIR = "unshare --mount sh -c 'mount -t tmpfs tmpfs /var/lib/lake && exec \"$@\"' host "
wait_for = waiter(60, 0.02)


class Reader:
    def __init__(self, page: pathlib.Path, environment: dict[str, str]) -> None:
        self.page, self.blocks, self.environment = page, read_blocks(page), environment
        self.daemons: list[tuple[str, subprocess.Popen[bytes]]] = []
        self.started = 0
        self.steps_before: list[tuple[str, Callable[[], object]]] = []
        self.checks: list[Callable[[], object]] = []
        self.toml_lines: set[int] = set()
        # Values of the page that are examples, such as the id of a run, and the real ones.
        self.examples: dict[str, str] = {}
        # Commands that the page says will fail.
        self.exit_codes: dict[str, int] = {}
        self.sql_client = "lake sql -f"
        # What a block in Python takes for granted, and what checks its effect.
        self.python_before = self.python_after = ""

    def follow(self) -> None:
        printed = ""
        for block in self.blocks:
            if block.mark == "file":
                self.write(block.value, block.text)
            elif block.mark == "output":
                assert block.text in printed, f"{self.page}:{block.line}: the block before has printed\n{printed}"
            else:
                printed = "".join(self.run_command(block, command) for command in block.commands() if not block.reason_not_to_run(command))
        assert not self.steps_before, f"{self.page} has no command with {[words for words, _ in self.steps_before]}"
        for check in self.checks:
            check()
        ended = [command for command, process in self.daemons if process.poll() is not None]
        assert not ended, f"ended by itself: {ended}"

    def run_command(self, block: Block, command: str) -> str:
        print(f"-- {self.page}:{block.line}: {command.splitlines()[0]}", flush=True)
        while self.steps_before and self.steps_before[0][0] in command:
            self.steps_before.pop(0)[1]()
        exit_code = next((code for words, code in self.exit_codes.items() if words in command), 0)
        command = self.with_real_values(command)
        if block.language == "python":
            return self.python("\n".join([textwrap.dedent(self.python_before), command, textwrap.dedent(self.python_after)]))
        if block.language == "sql":
            return self.sh(f"{self.sql_client} {self.write(HOME / 'block.sql', command)}")
        return self.sh(command, exit_code)

    def before(self, words: str, step: Callable[[], object]) -> None:
        """Does this before the next command with these words. Steps come in the order of the page."""
        self.steps_before.append((words, step))

    def with_real_values(self, text: str) -> str:
        for example, real in self.examples.items():
            text = text.replace(example, real)
        return text

    def toml(self, *numbers: int) -> str:
        """These blocks of TOML of the page, counted from 0."""
        blocks = [block for block in self.blocks if block.language == "toml"]
        self.toml_lines |= {blocks[number].line for number in numbers}
        return self.with_real_values("\n".join(blocks[number].text for number in numbers))

    def write(self, name: str | pathlib.Path, text: str) -> pathlib.Path:
        path = pathlib.Path(self.environment.get("PWD", "."), name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text))
        return path

    def python(self, program: str) -> str:
        return self.sh(f"python {self.write(HOME / 'block.py', program)}")

    def sh(self, command: str, exit_code: int = 0) -> str:
        """Returns what it has printed. Its variables and its folder stay for the next commands."""
        if daemon := DAEMON.match(command):
            return self.start(daemon[1], command)
        state = HOME / "variables"
        # What is typed is a password for `lake gateway user`, and an empty statement for a shell of SQL.
        done = subprocess.run(["bash", "-aeo", "pipefail", "-c", f"{command}\nenv -0 >{state}"], input=";\n", env=self.environment,
                              cwd=self.environment.get("PWD"), text=True, capture_output=True, timeout=TIMEOUT_SECONDS)
        assert done.returncode == exit_code, f"{command}\nended with {done.returncode}:\n{done.stdout}{done.stderr}"
        if exit_code == 0:
            self.environment = dict(line.split("=", 1) for line in state.read_text().split("\0") if line)
        return done.stdout

    def start(self, kind: str, command: str) -> str:
        """A gateway takes the place of the one before it."""
        if kind == "gateway":
            self.stop("gateway")
        self.started += 1
        log = HOME / f"logs/{self.started}-{kind}"
        with log.open("w") as output:
            process = subprocess.Popen(["bash", "-c", f"exec {WITH_OWN_DATA_DIR * ('/var/lib/lake' in command)}{command}"], stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, env=self.environment, cwd=self.environment.get("PWD"))
        self.daemons.append((command, process))

        def is_ready() -> bool:
            assert process.poll() is None, f"{command}\nended with {process.returncode}"
            found = re.search("Ctrl-C" if kind == "up" else r"^listening http (\S+)", log.read_text(), re.MULTILINE)
            return found is not None and (kind != "worker" or answers(f"http://{found[1]}/readyz"))

        wait_for(command, is_ready)
        return log.read_text()

    def stop(self, *kinds: str) -> None:
        """Presses Ctrl-C in the terminals of these daemons, or of all."""
        for command, process in reversed(self.daemons.copy()):
            if not kinds or command.split()[1] in kinds:
                process.send_signal(signal.SIGINT)
                process.wait(TIMEOUT_SECONDS)
                self.daemons.remove((command, process))


def answers(url: str) -> bool:
    try:
        with urllib.request.urlopen(url, timeout=5):
            return True
    except OSError:
        return False
