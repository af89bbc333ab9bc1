"""MySQL and MariaDB with the database `shop`, the account `ann`, and a certificate of an authority of their own."""
import abc
import getpass
import pathlib
import subprocess
from collections.abc import Sequence

from processes import free_port, run

from .install import from_conda, from_debian, from_maven
from .server import Server

USER, PASSWORD = "ann", "s3cr+t%"


class Database(Server):
    client: pathlib.Path

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.port = free_port()
        self.url = f"mysql://{USER}@127.0.0.1:{self.port}/shop"
        self.jdbc_url = f"jdbc:mysql://127.0.0.1:{self.port}/shop"
        self.authority = folder / "authority.pem"
        self.write_certificates()
        (folder / "init.sql").write_text(f"CREATE DATABASE IF NOT EXISTS shop CHARACTER SET utf8mb4;\n"
                                         f"CREATE USER IF NOT EXISTS {USER} IDENTIFIED BY '{PASSWORD}';\nGRANT ALL ON shop.* TO {USER};\n")
        self.files = ["--no-defaults", f"--user={getpass.getuser()}", f"--datadir={folder / 'data'}"]

    @abc.abstractmethod
    def program(self) -> Sequence[object]: ...

    def command(self) -> Sequence[object]:
        tls = [f"--ssl-{option}={self.folder / name}" for option, name in [("ca", "authority.pem"), ("cert", "server.pem"), ("key", "server.key")]]
        return [*self.program(), *tls, "--socket=socket", "--bind-address=127.0.0.1", f"--port={self.port}", "--skip-name-resolve",
                f"--init-file={self.folder / 'init.sql'}"]

    def is_ready(self) -> bool:
        return self.has_logged(f"port: {self.port}")

    def sql(self, text: str) -> list[list[str]]:
        """The rows of the statements, which root runs in `shop`."""
        command = [str(self.client), "--no-defaults", "--socket=data/socket", "--user=root", "--default-character-set=utf8mb4", "--batch",
                   "--skip-column-names", "shop"]
        done = subprocess.run(command, input=text, capture_output=True, text=True, cwd=self.folder, env=self.environment)
        assert done.returncode == 0, done.stderr
        return [line.split("\t") for line in done.stdout.splitlines()]

    def write_certificates(self) -> None:
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
        run([*request, "-subj", "/CN=authority", "-keyout", "authority.key", "-out", self.authority], cwd=self.folder, capture_output=True)
        run([*request, "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=CA:FALSE",
             "-CA", self.authority, "-CAkey", "authority.key", "-keyout", "server.key", "-out", "server.pem"], cwd=self.folder, capture_output=True)


class MySql(Database):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.programs = from_conda("mysql", "mysql-server=9.6.0", "mysql-client=9.6.0") / "bin"
        self.client = self.programs / "mysql"
        run([self.programs / "mysqld", *self.files, "--initialize-insecure"], capture_output=True)

    def program(self) -> Sequence[object]:
        return [self.programs / "mysqld", *self.files, "--mysqlx=OFF"]


class MariaDb(Database):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        packages = [f"mariadb-{name}" for name in ("server-core", "client-core", "server")]
        self.home = from_debian("mariadb", *packages, "libaio1", "libmariadb3", "liburing2", "libpmem1", "libndctl6", "libdaxctl1", "libnuma1") / "usr"
        self.client = self.home / "bin/mariadb"
        self.environment = {"LD_LIBRARY_PATH": ":".join(map(str, self.home.glob("lib/*-linux-gnu")))}
        run([self.home / "bin/mariadb-install-db", *self.files, f"--basedir={self.home}", "--auth-root-authentication-method=normal",
             "--skip-test-db"], env=self.environment | {"PATH": "/usr/bin:/bin"}, capture_output=True)

    def program(self) -> Sequence[object]:
        return [self.home / "sbin/mariadbd", *self.files, f"--basedir={self.home}"]


def install_driver() -> pathlib.Path:
    """MySQL's driver for Java. Spark has no dialect for the URLs of MariaDB's own."""
    return from_maven("mysql-driver", "com.mysql:mysql-connector-j:9.4.0", options=["-DexcludeTransitive"])
