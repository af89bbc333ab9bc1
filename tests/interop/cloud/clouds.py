"""How Lake and other programs reach the server of a cloud."""
import dataclasses
import multiprocessing
import pathlib
from collections.abc import Callable
from typing import Any

import pyarrow
import pytest
from azure_server import ACCOUNT, AzureServer
from deltalake import DeltaTable, QueryBuilder, write_deltalake
from google_server import GoogleServer
from servers.stores import Azurite, Minio, ObjectStore
from store_server import StoreServer

HOST = f"{ACCOUNT}.dfs.core.windows.net"
TIMEOUT_SECONDS = 60
# For a test that injects a fault or looks at the requests.
on_own_servers = pytest.mark.parametrize("cloud", ["azure", "google"], indirect=True)


@dataclasses.dataclass
class Cloud:
    server: StoreServer | ObjectStore
    # The URL of a bucket, with {} for its name.
    form: str
    # A part of the credentials, which must show up nowhere.
    secret: str
    variables: dict[str, str]
    # The keys of a section [storage], whose secret is in a file.
    profile: str
    spark_settings: dict[str, str]
    deltalake_options: dict[str, str]

    def url(self, path: str) -> str:
        """`path` begins with the name of a bucket."""
        bucket, slash, key = path.partition("/")
        return self.form.format(bucket) + slash + key

    def sections(self) -> str:
        return "".join(f'[storage."{self.url(bucket)}"]\n{self.profile}\n' for bucket in self.server.buckets)

    def rows(self, path: str, columns: str = "*") -> list[tuple[Any, ...]]:
        """Sorted, as deltalake reads them."""
        return in_process(read_rows, self.url(path), self.deltalake_options, columns)

    def write_table(self, path: str, ids: list[int]) -> None:
        """Has deltalake make a table with a commit for each id, and a checkpoint."""
        in_process(write_table, self.url(path), self.deltalake_options, ids)


def in_process(function: Callable[..., Any], *arguments: object) -> Any:
    """deltalake holds Python's lock while it waits for the server, which is a thread of this process."""
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        return pool.apply_async(function, arguments).get(TIMEOUT_SECONDS)


def read_rows(url: str, options: dict[str, str], columns: str) -> list[tuple[Any, ...]]:
    found = QueryBuilder().register("t", DeltaTable(url, storage_options=options)).execute(f"SELECT {columns} FROM t")
    return sorted(tuple(row.values()) for row in pyarrow.table(found.read_all()).to_pylist())


def write_table(url: str, options: dict[str, str], ids: list[int]) -> None:
    for number in ids:
        write_deltalake(url, pyarrow.table({"id": [number]}), mode="append", storage_options=options)
    DeltaTable(url, storage_options=options).create_checkpoint()


def s3(server: Minio, folder: pathlib.Path) -> Cloud:
    (folder / "access").write_text(server.access_key)
    (folder / "secret").write_text(server.secret_key)
    return Cloud(
        server, "s3://{}", server.secret_key, server.variables,
        profile=f'endpoint = "{server.url}"\nregion = "us-east-1"\naccess_key_id = {{ file = "{folder}/access" }}\n'
                f'secret_access_key = {{ file = "{folder}/secret" }}',
        spark_settings=server.spark_settings, deltalake_options=server.variables)


def azure(server: AzureServer | Azurite, folder: pathlib.Path) -> Cloud:
    file, endpoint = folder / "key", f"{server.url}/{ACCOUNT}"
    file.write_text(server.key)
    return Cloud(
        server, "abfss://{}@" + HOST, server.key[:40],
        variables={"AZURE_STORAGE_CONNECTION_STRING": f"AccountName={ACCOUNT};AccountKey={server.key};BlobEndpoint={endpoint}"},
        profile=f'endpoint = "{server.url}"\naccount_key = {{ file = "{file}" }}',
        spark_settings={f"spark.hadoop.fs.azure.account.key.{HOST}": server.key, "spark.hadoop.fs.azure.abfs.endpoint": server.address,
                        "spark.hadoop.fs.azure.always.use.https": "false"},
        deltalake_options={"account_key": server.key, "endpoint": endpoint, "allow_http": "true"})


def google(server: GoogleServer, folder: pathlib.Path) -> Cloud:
    file = folder / "key.json"
    file.write_text(server.key())
    return Cloud(
        server, "gs://{}", server.key().split("\\n")[3],
        variables={"GOOGLE_APPLICATION_CREDENTIALS": str(file), "GOOGLE_BASE_URL": server.url},
        profile=f'endpoint = "{server.url}"\nservice_account_key = {{ file = "{file}" }}',
        spark_settings={"spark.hadoop.google.cloud.auth.service.account.json.keyfile": str(file),
                        "spark.hadoop.fs.gs.storage.root.url": f"{server.url}/"},
        deltalake_options={"google_service_account_key": server.key(), "google_base_url": server.url, "allow_http": "true"})
