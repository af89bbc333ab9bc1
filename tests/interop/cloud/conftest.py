"""Fixtures of the suite. No process of a test has credentials of this host, and none can reach a cloud or a metadata service."""
import os
import pathlib
import sys
from collections.abc import Iterator

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "tests/harness/python")]

import clouds  # noqa: E402
from azure_server import ACCOUNT, AzureServer  # noqa: E402
from google_server import GoogleServer  # noqa: E402
from project import PROGRAMS, Project  # noqa: E402
from servers.stores import Azurite, Minio, install_azurite, install_minio, install_old_minio  # noqa: E402
from store_server import BUCKETS, Server  # noqa: E402

CLOUD_VARIABLES = ("AWS_", "AZURE_", "GOOGLE_", "GCE_", "IDENTITY_", "MSI_", "STORAGE_EMULATOR_", "SPARK_", "PYSPARK_")


@pytest.fixture(scope="session", autouse=True)
def installed() -> None:
    """Before `outside` closes the way to the packages."""
    install_azurite()
    install_minio()
    install_old_minio()


@pytest.fixture(autouse=True)
def outside(monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Requests for any other host and for a metadata service end at a server on loopback, and fail the test."""
    with Server() as trap:
        for name in [name for name in os.environ if name.startswith(CLOUD_VARIABLES) or name.lower().endswith("_proxy")]:
            monkeypatch.delenv(name)
        variables = {"http_proxy": trap.url, "https_proxy": trap.url, "no_proxy": "127.0.0.1,localhost", "IDENTITY_ENDPOINT": trap.url,
                     "GCE_METADATA_HOST": trap.address, "GCE_METADATA_ROOT": trap.address, "GCE_METADATA_IP": trap.address,
                     "AWS_EC2_METADATA_DISABLED": "true", "AWS_METADATA_ENDPOINT": trap.url, "HOME": str(tmp_path_factory.mktemp("home")),
                     "LAKE_EXECUTABLE": str(PROGRAMS / "lake"), "PYSPARK_PYTHON": sys.executable, "PYTHONPATH": str(ROOT / "python")}
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield
    assert [request.target for request in trap.requests] == []


@pytest.fixture
def project(tmp_path: pathlib.Path, outside: None) -> Project:
    return Project(tmp_path)


@pytest.fixture
def azure(tmp_path_factory: pytest.TempPathFactory) -> Iterator[clouds.Cloud]:
    with AzureServer() as server:
        yield clouds.azure(server, tmp_path_factory.mktemp("secrets"))


@pytest.fixture
def google(tmp_path_factory: pytest.TempPathFactory) -> Iterator[clouds.Cloud]:
    with GoogleServer() as server:
        yield clouds.google(server, tmp_path_factory.mktemp("secrets"))


@pytest.fixture
def azurite(tmp_path_factory: pytest.TempPathFactory) -> Iterator[clouds.Cloud]:
    with Azurite(tmp_path_factory.mktemp("azurite"), BUCKETS, ACCOUNT) as server:
        yield clouds.azure(server, tmp_path_factory.mktemp("secrets"))


@pytest.fixture
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[clouds.Cloud]:
    with Minio(tmp_path_factory.mktemp("minio"), BUCKETS) as server:
        yield clouds.s3(server, tmp_path_factory.mktemp("secrets"))


@pytest.fixture(params=["azure", "google", "azurite", "minio"])
def cloud(request: pytest.FixtureRequest) -> clouds.Cloud:
    return request.getfixturevalue(request.param)
