"""Each way to log in, and what is said when it is missing or refused. The fixture `outside` fails a test that asks a metadata service."""
import base64
import os
import time

import pytest
from azure_server import CLIENT, TENANT, error
from bucket_server import S3Server
from clouds import HOST, on_own_servers
from store_server import Answer

TABLE = '[[table]]\nname = "b.t"\nsql = "SELECT 1 AS id"\nmode = "append"\n'


def azure_logins(server, folder):
    """The keys of a profile for each way to log in."""
    (folder / "token").write_text(server.client_secret)
    principal = {"tenant_id": TENANT, "client_id": CLIENT, "authority_host": server.url}
    return {"key": {"account_key": server.key}, "sas": {"sas_token": server.sas_token("lake")},
            "secret": {**principal, "client_secret": server.client_secret},
            "workload": {**principal, "federated_token_file": str(folder / "token")}}


def with_profile(project, prefix, root, values):
    """A job whose profile takes each of these values from a variable."""
    project.environment |= {f"MY_{key}": value for key, value in values.items()}
    keys = "".join(f'{key} = {{ env = "MY_{key}" }}\n' for key in values)
    project.job(f'[storage."{prefix}"]\n{keys}{TABLE}', root=root)


@pytest.mark.parametrize("name", ["key", "sas", "secret", "workload"])
def test_azure_takes_a_login_from_a_profile_of_the_account_or_from_variables(project, azure, name):
    login = azure_logins(azure.server, project.folder)[name]
    with_profile(project, f"abfss://{HOST}", azure.url("lake/w"), {"endpoint": azure.server.url, **login})
    project.run()
    project.job(TABLE, root=azure.url("lake/w"))
    prefix = "AZURE_STORAGE_" if name in ("key", "sas") else "AZURE_"
    project.environment |= {"AZURE_STORAGE_ENDPOINT": azure.server.url, **{prefix + key.upper(): value for key, value in login.items()}}
    project.run()
    assert azure.rows("lake/w/b/t") == [(1,), (1,)] and azure.server.keys("lake", "_lake_probe") == []


def test_azure_refuses_a_wrong_login_once_and_no_secret_is_shown(project, azure):
    server, wrong = azure.server, base64.b64encode(os.urandom(30), b"AB").decode()
    for login, expected in [
        ({"account_key": wrong}, "does not accept the credentials"),
        ({"sas_token": server.sas_token("landing") + wrong}, "does not accept the credentials"),
        ({"sas_token": server.sas_token("lake", "rl")}, "permissions racwdl"),
        ({**azure_logins(server, project.folder)["secret"], "client_secret": wrong}, "AADSTS7000215"),
    ]:
        server.requests.clear()
        with_profile(project, azure.url("lake"), azure.url("lake/w"), {"endpoint": server.url, **login})
        output = project.fails("store-denied")
        assert expected in output and wrong not in output and "sig=" not in output
        assert len(server.requests) < 20


@pytest.mark.parametrize(("answer", "code"), [(None, "store-denied"), (error(500, "InternalError"), "store")])
def test_a_failed_delete_does_not_show_the_signature(project, azure, answer, code):
    azure.server.put("landing", "out/old.csv", "id\n0\n")
    azure.server.fault = lambda request: answer if request.query.get("comp") == "batch" else None
    project.environment |= {"AZURE_STORAGE_ENDPOINT": azure.server.url, "AZURE_STORAGE_SAS_TOKEN": azure.server.sas_token("landing", "rwl")}
    project.write("job.py", "from pyspark.sql import SparkSession\n"
                            f"SparkSession.builder.getOrCreate().range(1).write.csv('{azure.url('landing/out')}', 'overwrite')")
    done = project.lake("submit", "job.py")
    assert done.returncode != 0 and f"/{code}" in done.stderr and "sig=" not in done.stdout + done.stderr, done.stderr


@on_own_servers
def test_without_credentials_no_request_is_made(project, cloud):
    project.job(TABLE, root=cloud.url("lake/w"))
    project.environment |= {"AZURE_STORAGE_ENDPOINT": cloud.server.url, "GOOGLE_BASE_URL": cloud.server.url}
    assert "there are no credentials" in project.fails("store-denied")
    assert cloud.server.requests == []


@on_own_servers
def test_credentials_of_the_host_do_not_go_to_the_endpoint_of_a_job(project, cloud):
    project.environment |= cloud.variables
    with_profile(project, cloud.url("lake"), cloud.url("lake/w"), {"endpoint": cloud.server.url})
    assert "must name its own" in project.fails("store-denied")
    assert cloud.server.requests == []


def test_google_refuses_an_unknown_key_and_what_is_no_key(project, google):
    for key, code in [(google.server.key("revoked"), "store-denied"), ('"hunter2"', "storage")]:
        with_profile(project, "gs://lake", "gs://lake/w", {"endpoint": google.server.url, "service_account_key": key})
        output = project.fails(code)
        assert "hunter2" not in output and "PRIVATE KEY" not in output


def test_a_public_bucket_is_read_without_a_login_and_never_written(project, google):
    google.server.is_public = True
    google.server.put("landing", "a.csv", "id\n1\n")
    profile = f'[storage."gs://landing"]\nendpoint = "{google.server.url}"\nanonymous = true\n'
    project.job(f'{profile}[[source]]\nname = "s"\nformat = "csv"\npath = "gs://landing/*.csv"\n[[table]]\nname = "b.t"\nfrom = "s"\n'
                'mode = "append"')
    project.run()
    assert project.rows("b.t", "id") == [(1,)]
    project.job(profile + TABLE, root="gs://landing/w")
    project.fails("store-denied")


@pytest.mark.parametrize(("prefix", "keys", "expected"), [
    ("gs://lake", 'region = "eu"', "not a key of Google Cloud Storage"),
    ("s3://lake", "managed_identity = true", "not a key of S3"),
    ("az://lake", 'account_key = "hunter2"', "AZURE_STORAGE_ACCOUNT_KEY"),
    ("az://lake", 'sas_token = { env = "A" }\nmanaged_identity = true', "two ways to log in"),
    ("abfss://lake@acme.dfs.example.test", "", "expected a URL prefix"),
    ("s3://lake", 'sse_kms_key_id = "alias/lake"', "goes with server_side_encryption"),
    ("s3://lake", 'checksum_algorithm = "crc32"', "sha256"),
    ("s3://lake", 'timeout = "soon"', "expected a duration"),
])
def test_a_profile_with_a_key_that_would_have_no_effect_is_refused(project, prefix, keys, expected):
    project.job(f'[storage."{prefix}"]\n{keys}\n{TABLE}')
    done = project.submit()
    assert done.returncode != 0 and expected in done.stderr and "hunter2" not in done.stderr, done.stderr


def test_s3_gets_the_key_of_kms_and_a_checksum_with_each_write(project):
    with S3Server() as server:
        project.write("large.csv", "text\n" + "".join(f"{os.urandom(2000).hex()}\n" for _ in range(6000)))
        project.environment["AWS_SSE_KMS_KEY_ID"] = "of-the-worker"
        steps = '[[source]]\nname = "s"\nformat = "csv"\npath = "large.csv"\n[[table]]\nname = "b.t"\nmode = "append"\n' \
                'sql = "SELECT * FROM s ORDER BY text"'
        profile = f'[storage."s3://lake"]\nendpoint = "{server.url}"\n'
        for added, code in [("", "store-denied"), (f'server_side_encryption = "aws:kms"\nsse_kms_key_id = "{server.kms_key}"\n', "storage")]:
            project.job((profile := profile + added) + steps, root="s3://lake/w")
            project.fails(code)
        project.job(f'{profile}checksum_algorithm = "sha256"\nsse_bucket_key_enabled = true\n{steps}', root="s3://lake/w")
        project.run()
        assert project.lake("sql", "--output", "csv", "SELECT count(DISTINCT text) AS n FROM b.t").stdout.split()[1:] == ["6000"]
        assert any(request.headers["x-amz-server-side-encryption-bucket-key-enabled"] == "true" for request in server.requests)
        assert any("partNumber" in request.query for request in server.requests)


@pytest.mark.parametrize("name", ["s3", "azure", "google"])
def test_a_request_that_outlasts_the_timeout_is_made_again(project, request, name):
    with S3Server() as s3:
        cloud = None if name == "s3" else request.getfixturevalue(name)
        server, url, keys = (cloud.server, cloud.url("landing"), cloud.profile) if cloud else (s3, "s3://landing", f'endpoint = "{s3.url}"')
        server.put("landing", "a.csv", "id\n1\n")

        def stall_first(asked):
            # The job would fail if it waited for this answer.
            if asked is server.requests[0]:
                time.sleep(10)
                return Answer(403)

        server.fault = stall_first
        project.job(f'[storage."{url}"]\n{keys}\ntimeout = "2s"\nconnect_timeout = "1s"\n[[source]]\nname = "s"\nformat = "csv"\n'
                    f'path = "{url}/*.csv"\n[[table]]\nname = "b.t"\nfrom = "s"\nmode = "append"')
        project.run()
    assert project.rows("b.t", "id") == [(1,)]
