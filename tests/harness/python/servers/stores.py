"""MinIO, and Microsoft's emulator of Azure Blob Storage. Tests reach their objects by the clouds' own SDKs, which pyarrow has."""
import abc
import base64
import pathlib
import secrets
from collections.abc import Sequence
from typing import Any, Self

from processes import ended_on_failure, free_port

from .install import from_conda, from_npm
from .server import Server, responds


def install_minio() -> pathlib.Path:
    return from_conda("minio", "minio-server=2025.01.20.14.49.07") / "bin/minio"


def install_old_minio() -> pathlib.Path:
    """It ignores If-None-Match."""
    return from_conda("minio-2023", "minio-server=2023.08.23.10.07.06") / "bin/minio"


def install_azurite() -> pathlib.Path:
    return from_npm("azurite", "azurite@3.37.0") / "azurite-blob"


class ObjectStore(Server):
    def __init__(self, folder: pathlib.Path, buckets: Sequence[str]) -> None:
        super().__init__(folder)
        self.buckets, self.port = buckets, free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://{self.address}"

    @abc.abstractmethod
    def filesystem(self) -> Any:
        """A file system of pyarrow, whose paths begin with a bucket."""

    def put(self, bucket: str, key: str, content: str | bytes) -> None:
        with self.filesystem().open_output_stream(f"{bucket}/{key}", compression=None) as stream:
            stream.write(content.encode() if isinstance(content, str) else content)

    def get(self, bucket: str, key: str) -> bytes:
        with self.filesystem().open_input_file(f"{bucket}/{key}") as file:
            return file.read()

    def keys(self, bucket: str, part: str = "") -> list[str]:
        """Those that contain `part`, sorted."""
        from pyarrow.fs import FileSelector
        entries = self.filesystem().get_file_info(FileSelector(bucket, recursive=True))
        return sorted(key for entry in entries if entry.is_file and part in (key := entry.path.removeprefix(f"{bucket}/")))


class Minio(ObjectStore):
    def __init__(self, folder: pathlib.Path, buckets: Sequence[str] = ("lake",), program: pathlib.Path | None = None) -> None:
        self.program = program or install_minio()
        super().__init__(folder, buckets)
        self.access_key, self.secret_key = "tests", secrets.token_hex(16)
        self.environment = {"MINIO_ROOT_USER": self.access_key, "MINIO_ROOT_PASSWORD": self.secret_key,
                            "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        for bucket in buckets:
            (folder / "data" / bucket).mkdir(parents=True)

    @property
    def variables(self) -> dict[str, str]:
        return {"AWS_ENDPOINT_URL": self.url, "AWS_ALLOW_HTTP": "true", "AWS_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true",
                "AWS_ACCESS_KEY_ID": self.access_key, "AWS_SECRET_ACCESS_KEY": self.secret_key}

    @property
    def spark_settings(self) -> dict[str, str]:
        values = {"endpoint": self.url, "access.key": self.access_key, "secret.key": self.secret_key, "path.style.access": "true"}
        return {f"spark.hadoop.fs.s3a.{name}": value for name, value in values.items()}

    def command(self) -> Sequence[object]:
        return [self.program, "server", "--address", self.address, "--certs-dir", "certs", "data"]

    def is_ready(self) -> bool:
        return responds(f"{self.url}/minio/health/cluster")

    def filesystem(self) -> Any:
        from pyarrow.fs import S3FileSystem
        return S3FileSystem(access_key=self.access_key, secret_key=self.secret_key, region="us-east-1", endpoint_override=self.url)


class Azurite(ObjectStore):
    """Has no hierarchical namespace, and no login of Entra."""

    def __init__(self, folder: pathlib.Path, buckets: Sequence[str], account: str) -> None:
        self.program = install_azurite()
        super().__init__(folder, buckets)
        self.account, self.key = account, base64.b64encode(secrets.token_bytes(64)).decode()
        self.environment = {"AZURITE_ACCOUNTS": f"{account}:{self.key}"}

    def command(self) -> Sequence[object]:
        return [self.program, "--blobHost", "127.0.0.1", "--blobPort", self.port, "--inMemoryPersistence", "--disableTelemetry",
                "--skipApiVersionCheck"]

    def is_ready(self) -> bool:
        return self.has_logged("successfully listens")

    def filesystem(self) -> Any:
        from pyarrow.fs import AzureFileSystem
        return AzureFileSystem(self.account, account_key=self.key, blob_storage_authority=self.address, blob_storage_scheme="http",
                               dfs_storage_authority=self.address, dfs_storage_scheme="http")

    def __enter__(self) -> Self:
        with ended_on_failure(self):
            self.start()
            for bucket in self.buckets:
                self.filesystem().create_dir(bucket, recursive=False)
        return self
