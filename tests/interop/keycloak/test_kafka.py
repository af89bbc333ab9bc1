"""OAUTHBEARER at a broker that checks Keycloak's signatures."""
import sys

import pytest
from servers.kafka import OAuthKafka

PROGRAM = """
import os, sys, time
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
package = "org.apache.kafka.common.security.oauthbearer"
options = {"kafka.bootstrap.servers": sys.argv[1], "kafka.security.protocol": "SASL_PLAINTEXT", "kafka.sasl.mechanism": "OAUTHBEARER",
           "kafka.sasl.oauthbearer.token.endpoint.url": sys.argv[2],
           "kafka.sasl.login.callback.handler.class": f"{package}.OAuthBearerLoginCallbackHandler",
           "kafka.sasl.jaas.config": f'{package}.OAuthBearerLoginModule required clientId="etl" clientSecret="{os.environ["SECRET"]}";'}
write = lambda: spark.sql("SELECT 'x' AS value").write.format("kafka").options(**options, topic="events").save()
write()
records = spark.readStream.format("kafka").options(**options, subscribe="events", startingOffsets="earliest").load()
query = records.writeStream.format("memory").queryName("seen").start()
# The first logins end meanwhile.
time.sleep(5)
write()
query.processAllAvailable()
print("records:", spark.table("seen").count())
"""


@pytest.fixture(scope="module")
def kafka(tmp_path_factory, keycloak):
    with OAuthKafka(tmp_path_factory.mktemp("kafka"), keycloak.keys_url, keycloak.issuer, "kafka") as server:
        server.send(3, 1)
        yield server


def write_job(project, kafka, keycloak, client, secret):
    project.environment["SECRET"] = secret
    project.job(f"""
        [connection.brokers]
        kind = "kafka"
        url = "kafka://{kafka.addresses['OAUTH']}"
        mechanism = "OAUTHBEARER"
        token_url = "{keycloak.token_url}"
        user = "{client}"
        password = {{ env = "SECRET" }}
        [[source]]
        name = "records"
        connection = "brokers"
        topic = "records"
        format = "text"
        [[table]]
        name = "b.t"
        from = "records"
        mode = "append"
    """)


def test_a_job_reads_with_a_token(project, kafka, keycloak, secret):
    write_job(project, kafka, keycloak, "etl", secret)
    project.run()
    assert project.rows("b.t", "value") == [("0",), ("1",), ("2",)]


def test_a_wrong_secret_and_a_token_for_another_audience_are_denied(project, kafka, keycloak, secret):
    write_job(project, kafka, keycloak, "etl", "not-the-secret")
    output = project.fails("source-denied")
    assert keycloak.token_url in output and "not-the-secret" not in output, output
    write_job(project, kafka, keycloak, "lake", secret)
    output = project.fails("source-denied")
    assert f"{kafka.addresses['OAUTH']} refuses the token" in output and secret not in output and "eyJ" not in output, output


def test_a_stream_outlasts_its_logins(project, kafka, keycloak, secret):
    project.environment |= {"SECRET": secret, "PYSPARK_PYTHON": sys.executable}
    done = project.lake("submit", project.write("job.py", PROGRAM), kafka.addresses["OAUTH"], keycloak.token_url)
    assert "records: 2" in done.stdout, done.stdout + done.stderr
