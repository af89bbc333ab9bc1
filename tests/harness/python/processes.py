"""Programs that the scripts start on this host: masters, workers, PostgreSQL. All are ended by their ids."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator

from waiting import waiter

ROOT = pathlib.Path(__file__).resolve().parents[3]
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "lake"
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", CACHE / "target")).absolute()
OPTIMISED = TARGET / "optimised/release"
BIN = pathlib.Path(os.environ.get("LAKE_BIN", TARGET / "debug")).absolute()
ENDED = ["FINISHED", "FAILED", "KILLED", "ERROR"]

wait_for = waiter(30, 0.01)


def run(command, **options):
    return subprocess.run([str(part) for part in command], check=True, text=True, **options)


def build():
    run([ROOT / "scripts/cargo", "build", "--workspace", "--bins"])


def unit_tests(crate):
    """The program that has the unit tests of a crate."""
    package = crate.replace("_", "-")
    built = run([ROOT / "scripts/cargo", "build", "--package", package, "--tests", "--message-format", "json"], capture_output=True).stdout
    artifacts = (json.loads(line) for line in built.splitlines())
    return next(artifact["executable"] for artifact in artifacts
                if artifact.get("executable") and artifact["target"]["name"] == crate)


GIVEN_PORTS: set[int] = set()


def free_port():
    """Never the same twice. It is left in TIME_WAIT, so for a minute only a server that names the port gets it."""
    while True:
        with socket.create_server(("127.0.0.1", 0)) as free, socket.create_connection(free.getsockname()):
            free.accept()[0].close()
            port = free.getsockname()[1]
        if port not in GIVEN_PORTS:
            GIVEN_PORTS.add(port)
            return port


def memory_mb(pid):
    """What a process has in memory, and its part of it where what it shares is divided among those that share it."""
    sizes = {}
    for line in pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()[1:]:
        name, _, rest = line.partition(":")
        sizes[name] = int(rest.split()[0]) / 1024
    return {"resident": sizes["Rss"], "proportional": sizes["Pss"]}


def cpu_seconds(pid):
    """What a process, or `self`, has used, with its children that have ended."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def tree_cpu_seconds(pid: int) -> float:
    return sum(map(cpu_seconds, [pid, *descendants(pid)]))


def peak_mb(pid: int) -> float:
    """The sum of the most that a process and each of its descendants have had in memory."""
    statuses = (pathlib.Path(f"/proc/{each}/status").read_text() for each in [pid, *descendants(pid)])
    return sum(int(line.split()[1]) for status in statuses for line in status.splitlines() if line.startswith("VmHWM")) / 1024


def descendants(pid: int) -> Iterator[int]:
    for thread in pathlib.Path(f"/proc/{pid}/task").glob("*"):
        # It may have ended in the meantime.
        with contextlib.suppress(OSError):
            for child in map(int, (thread / "children").read_text().split()):
                yield child
                yield from descendants(child)


def is_spare(pid: int) -> bool:
    """Whether a child of a worker still waits to become a driver."""
    process = pathlib.Path(f"/proc/{pid}")
    try:
        words, name = (process / "cmdline").read_bytes().split(b"\0"), (process / "comm").read_bytes()
    except OSError:
        return False
    return words[1:2] == [b"spare"] and name != b"lake-driver\n"


@contextlib.contextmanager
def ended_on_failure(started: contextlib.AbstractContextManager[object]) -> Iterator[None]:
    """For the start of programs: `with` does not end an object whose constructor has failed or was interrupted."""
    try:
        yield
    except BaseException:
        started.__exit__(*sys.exc_info())
        raise


class Daemon:
    """A process that says where it listens; ended by its id."""

    def __init__(self, command, log, environment=None, **options):
        self.log = open(log, "a")
        self.process = subprocess.Popen([str(part) for part in command], stdout=subprocess.PIPE, stderr=self.log, text=True,
                                        env={**os.environ, **(environment or {})}, **options)
        self.ports = {}

    def listening(self, *names):
        while not all(name in self.ports for name in names):
            line = self.process.stdout.readline()
            if not line:
                sys.exit(f"{self.process.args[0]} ended before it listened; see {self.log.name}")
            word, _, rest = line.partition(" ")
            if word == "listening":
                kind, address = rest.split()
                self.ports[kind] = address
        return self.ports

    def metric(self, name):
        """The sum of a figure on its page over all labels."""
        with urllib.request.urlopen(f"http://{self.listening('http')['http']}/metrics", timeout=2) as answer:
            lines = answer.read().decode().splitlines()
        return sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(name))

    def resident_mb(self):
        for line in open(f"/proc/{self.process.pid}/status"):
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) / 1024
        return float("nan")

    def runs(self):
        return self.process.poll() is None

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)

    def wake(self):
        self.process.send_signal(signal.SIGCONT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.send_signal(signal.SIGCONT)
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


@contextlib.contextmanager
def server(command: list[object], log: pathlib.Path, environment: dict[str, str] | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """A program of others, which writes to `log` and is ended with its children. A failure shows the end of the log."""
    with log.open("a") as file:
        process = subprocess.Popen([str(part) for part in command], stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                   env=environment, cwd=log.parent, start_new_session=True)
    try:
        yield process
    except BaseException:
        print(f"the end of {log.name}:", *log.read_text(errors="replace").splitlines()[-10:], sep="\n  ", file=sys.stderr)
        raise
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class Gateway(Daemon):
    """Over the tables of a warehouse, with a work directory in `folder`. `prefix` is a command that starts it."""

    def __init__(self, folder, warehouse, *options, programs=None, prefix=()):
        folder.mkdir(parents=True, exist_ok=True)
        ports = [word for door in ("", "flight-", "connect-", "http-") for word in (f"--{door}port", 0)]
        super().__init__([*prefix, (programs or BIN) / "lake-gateway", "--warehouse", warehouse, "--work-dir", folder / "work",
                          *ports, *options], folder / "gateway.log")
        with ended_on_failure(self):
            self.listening("postgres", "flight", "connect", "http")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


class Cluster:
    """One master, or a group of them, and workers, which by default share a work directory.

    With a `network` its first hosts are the masters', the next ones the workers'. `wrap(number, command)` gives the
    command with which worker `number` is started.
    """

    def __init__(self, folder, workers=2, cores=1, memory="6g", masters=1, master_options=(), worker_options=(),
                 environment=None, network=None, wrap=None, programs=None, shares_work_dir=True):
        folder.mkdir(parents=True, exist_ok=True)
        self.programs = programs or BIN
        self.folder = folder
        self.master_options, self.worker_options = master_options, worker_options
        self.cores, self.memory, self.shares_work_dir = cores, memory, shares_work_dir
        self.environment, self.network, self.wrap = environment, network, wrap
        self.ports = [(free_port(), free_port(), free_port()) for _ in range(masters)]
        self.addresses = [f"{self.host(at)}:{port}" for at, (port, _, _) in enumerate(self.ports)]
        self.peers = ",".join(f"{at + 1}@{address}" for at, address in enumerate(self.addresses))
        self.url = "lake://" + ",".join(self.addresses)
        self.http = f"{self.host(0)}:{self.ports[0][1]}"
        self.masters = [None] * masters
        self.workers = []
        with ended_on_failure(self):
            for at in range(masters):
                self.start_master(at)
            for _ in range(workers):
                self.start_worker()
            for worker in self.workers:
                worker.listening("grpc", "flight", "http")
            self.wait_for_workers(workers)

    def host(self, at):
        return self.network.host(at) if self.network else "127.0.0.1"

    def on_host(self, at, command):
        return self.network.command(at, command) if self.network else command

    @property
    def daemons(self):
        return [daemon for daemon in [*self.masters, *self.workers] if daemon]

    def start_master(self, at):
        port, http, rest = self.ports[at]
        group = ["--id", at + 1, "--peers", self.peers] if len(self.ports) > 1 else []
        command = [self.programs / "lake-master", "-h", self.host(at), "-p", port, "--webui-port", http, "--rest-port", rest, *group,
                   "--data-dir", self.folder / f"master-{at}", *self.master_options]
        self.masters[at] = Daemon(self.on_host(at, command), self.folder / f"master-{at}.log", self.environment)

    def work_dir(self, number: int) -> pathlib.Path:
        return self.folder / ("work" if self.shares_work_dir else f"work-{number}")

    def start_worker(self, url=None):
        """One more worker, which looks for the masters at `url`, for example that of a proxy."""
        number = len(self.workers)
        at = len(self.ports) + number
        command = [self.programs / "lake-worker", "-h", self.host(at), "-p", 0, "--flight-port", 0, "--webui-port", 0,
                   "-c", self.cores, "-m", self.memory, "-d", self.work_dir(number), *self.worker_options, url or self.url]
        if self.wrap:
            command = self.wrap(number, command)
        self.workers.append(Daemon(self.on_host(at, command), self.folder / f"worker-{number}.log", self.environment))
        return self.workers[-1]

    def role(self, at):
        """What a master says it is: leader, follower, no quorum; silent when it does not answer."""
        try:
            with urllib.request.urlopen(f"http://{self.host(at)}:{self.ports[at][1]}/readyz", timeout=1) as answer:
                return answer.read().decode().strip()
        except urllib.error.HTTPError as refusal:
            # 503: it is not ready, and its answer says why.
            return refusal.read().decode().strip()
        except OSError:
            return "silent"

    def leader(self, other_than=None):
        at = wait_for("a leader", lambda: [at for at in range(len(self.ports))
                                           if at != other_than and self.masters[at] and self.role(at) == "leader"])
        return at[0]

    def wait_for_workers(self, count):
        def registered():
            listed = subprocess.run([self.programs / "lake-submit", "--master", self.url, "--list", "--output", "json"],
                                    capture_output=True, text=True)
            return listed.returncode == 0 and listed.stdout.count('"ALIVE"') >= count
        wait_for(f"{count} workers", registered)

    def command(self, job, *options):
        return [str(part) for part in [self.programs / "lake-submit", "--master", self.url, *options, job]]

    def submit(self, job, *options):
        started = time.monotonic()
        done = subprocess.run(self.command(job, *options), capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f"{job}: exit code {done.returncode}\n{done.stdout}\n{done.stderr}")
        return time.monotonic() - started

    def detached(self, job, *options):
        """Submits without waiting; gives the driver's id."""
        return run(self.command(job, "--no-wait", *[option for option in options if option != "--no-wait"]), capture_output=True).stdout.strip()

    def client(self, job, *options):
        """A client that waits, to be waited for with `communicate`."""
        return subprocess.Popen(self.command(job, *options), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def answer(self, *options):
        done = run([self.programs / "lake-submit", "--master", self.url, *options, "--output", "json"], capture_output=True)
        return json.loads(done.stdout)

    def cancel(self, driver):
        """What the masters answered, whether they knew the job as running or not."""
        return subprocess.run([self.programs / "lake-submit", "--master", self.url, "--kill", driver], capture_output=True, text=True)

    def status(self, driver):
        return self.answer("--status", driver)

    def listed(self):
        """Every application that the masters keep."""
        listed = []
        while True:
            def part():
                found = self.get(f"/api/v1/applications?limit=1000&offset={len(listed)}", self.leader())
                return None if found is None else (found,)
            more, = wait_for("the list of applications", part)
            listed += more
            if len(more) < 1000:
                return listed

    def ended(self, driver, seconds=180):
        """The status with which a submission has ended."""
        def over():
            status = self.status(driver)
            return status if status["state"] in ENDED else None
        return wait_for(f"the end of {driver}", over, seconds)

    def get(self, path, at=0):
        """A page of a master as JSON; `None` when it does not answer."""
        try:
            with urllib.request.urlopen(f"http://{self.host(at)}:{self.ports[at][1]}{path}", timeout=1) as answer:
                return json.load(answer)
        except OSError:
            return None

    def retries(self, driver):
        """Attempts of tasks that failed or were lost, and had to be tried again."""
        stages = self.get(f"/api/v1/applications/{driver}/stages?limit=1000", self.leader())
        return sum(stage["numFailedTasks"] for stage in stages)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for daemon in reversed(self.daemons):
            daemon.stop()


class Point:
    """A named point at which processes stop, die, sleep or fail so many times (proto/src/point.rs), and whether they did.
    One that is not armed does nothing until it is."""

    def __init__(self, folder, name, action, times=1, is_armed=True):
        folder.mkdir(parents=True)
        self.files = [folder / f"{name}.{number}" for number in range(1, times + 1)]
        self.environment = {"LAKE_FAULT_POINTS": f"{name}={action}*{times}", "LAKE_FAULT_DIR": str(folder)}
        if not is_armed:
            self.disarm()

    def arm(self, times=1):
        idle = (file for file in self.files if file.exists() and not file.read_text())
        for _ in range(times):
            next(idle).unlink()

    def disarm(self):
        for file in self.files:
            file.touch()

    def fired(self):
        """The ids of the processes that it hit."""
        return [int(text) for text in (file.read_text() for file in self.files if file.exists()) if text]


class Proxy:
    """A TCP proxy that holds, delays, cuts and refuses (tests/harness/rust/bin/tcp_proxy.rs), and counts."""

    def __init__(self, target, log, seed=1):
        self.daemon = Daemon([BIN / "tcp-proxy", "--seed", seed, target], log, stdin=subprocess.PIPE)
        self.address = self.daemon.listening("tcp")["tcp"]

    def tell(self, *words):
        """Gives the counts after the command."""
        self.daemon.process.stdin.write(" ".join(str(word) for word in words) + "\n")
        self.daemon.process.stdin.flush()
        return json.loads(self.daemon.process.stdout.readline())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.daemon.stop()


class Network:
    """Hosts of their own behind one switch, as network namespaces, whose ways to each other can be cut. Needs root. The
    switch is a namespace too, so that no rule of this host's firewall counts for it."""

    def __init__(self, hosts):
        if os.geteuid() != 0:
            sys.exit("network namespaces need root")
        self.name, self.hosts = f"lk{os.getpid() % 10**7}", 0
        self.prefix = f"10.{64 + os.getpid() % 128}.77"
        self.switch = f"{self.name}s"
        self.ip("netns", "add", self.switch)
        self.ip("-n", self.switch, "link", "add", "bridge", "type", "bridge")
        self.ip("-n", self.switch, "link", "set", "bridge", "up")
        # This host: where the clients are.
        self.ip("link", "add", self.name, "type", "veth", "peer", "name", "clients", "netns", self.switch)
        self.ip("-n", self.switch, "link", "set", "clients", "master", "bridge", "up")
        self.ip("addr", "add", f"{self.prefix}.1/24", "dev", self.name)
        self.ip("link", "set", self.name, "up")
        for _ in range(hosts):
            self.add_host()

    def add_host(self) -> None:
        at = self.hosts
        self.hosts += 1
        space = self.space(at)
        self.ip("netns", "add", space)
        self.ip("-n", self.switch, "link", "add", f"host{at}", "type", "veth", "peer", "name", "eth0", "netns", space)
        self.ip("-n", self.switch, "link", "set", f"host{at}", "master", "bridge", "up")
        self.ip("-n", space, "addr", "add", f"{self.host(at)}/24", "dev", "eth0")
        self.ip("-n", space, "link", "set", "eth0", "up")
        self.ip("-n", space, "link", "set", "lo", "up")

    @staticmethod
    def ip(*words):
        run(["ip", *words])

    def space(self, at):
        return f"{self.name}n{at}"

    def host(self, at):
        return f"{self.prefix}.{10 + at}"

    def command(self, at, command):
        return ["ip", "netns", "exec", self.space(at), *command]

    def cut(self, at, *others):
        """Nothing gets from a host to the others any more."""
        for other in others:
            self.ip("-n", self.space(at), "route", "add", "blackhole", f"{self.host(other)}/32")

    def heal(self, at, *others):
        for other in others:
            self.ip("-n", self.space(at), "route", "del", "blackhole", f"{self.host(other)}/32")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for at in range(self.hosts):
            self.ip("netns", "del", self.space(at))
        # A namespace goes in the background, and the next network needs the link's name at once.
        self.ip("link", "del", self.name)
        self.ip("netns", "del", self.switch)


class Postgres:
    """A server of its own: free port, own data directory, ended by its id. PostgreSQL refuses to run as root. Settings are
    words such as `wal_level=logical`. Without `programs` it is the host's version."""

    def __init__(self, folder, *settings, port=None, programs=None):
        self.folder = folder
        self.settings = [word for setting in ["shared_buffers=256MB", "fsync=off", *settings] for word in ("-c", setting)]
        self.bin = programs or sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))[-1]
        folder.mkdir(parents=True, exist_ok=True)
        self.prefix = []
        if os.geteuid() == 0:
            shutil.chown(folder, "postgres")
            for parent in [folder, *folder.parents]:
                if parent.stat().st_mode & 0o001 == 0:
                    parent.chmod(parent.stat().st_mode | 0o011)
            self.prefix = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups"]
        run([*self.prefix, self.bin / "initdb", "-D", folder / "data", "-U", "lake", "-A", "trust", "-E", "UTF8"],
            stdout=subprocess.DEVNULL)
        self.port = port or free_port()
        self.url = f"postgres://lake@127.0.0.1:{self.port}/postgres"
        self.log = open(folder.parent / "postgres.log", "w")
        self.start()

    def start(self):
        command = [*self.prefix, self.bin / "postgres", "-D", self.folder / "data", "-p", self.port, "-h", "127.0.0.1",
                   "-k", self.folder, *self.settings]
        self.process = subprocess.Popen([str(part) for part in command], stdout=self.log, stderr=self.log)
        ready = [self.bin / "pg_isready", "-q", "-h", "127.0.0.1", "-p", str(self.port)]
        with ended_on_failure(self):
            wait_for(f"PostgreSQL; see {self.log.name}", lambda: subprocess.run(ready).returncode == 0)

    def crash(self):
        """PostgreSQL's immediate shutdown: its children end too, and nothing is flushed."""
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(30)

    def sql(self, text):
        """The answer, a line for each row and `|` between columns."""
        return run(["psql", "-X", "-q", "-A", "-t", "-d", self.url, "-v", "ON_ERROR_STOP=1", "-c", text],
                   stdout=subprocess.PIPE).stdout.strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(30)
