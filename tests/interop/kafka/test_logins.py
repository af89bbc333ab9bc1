"""TLS, SASL and ACLs of a broker."""
import pytest
from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType
from servers.kafka import PASSWORD, SCRAM_MECHANISMS, USER
from topics import admin, numbered, producer, read_numbers, send, wait_for_all, write_job

import processes

MECHANISMS = ["PLAIN", *SCRAM_MECHANISMS]


def login(project, mechanism, password=PASSWORD):
    project.environment["KAFKA_PASSWORD"] = password
    return f'user = "{USER}"\npassword = {{ env = "KAFKA_PASSWORD" }}\nmechanism = "{mechanism}"\n'


def failure(project):
    result = project.submit()
    assert result.returncode != 0 and not project.path("b.t").joinpath("_delta_log").exists()
    return result.stdout + result.stderr


@pytest.mark.parametrize(("protocol", "mechanism"), [("SSL", None), *(("SASL_SSL", name) for name in MECHANISMS),
                                                     ("SASL_PLAINTEXT", "SCRAM-SHA-512")])
def test_a_login_works(project, kafka, protocol, mechanism):
    kafka.send(3, 1)
    keys = (login(project, mechanism) if mechanism else "") + (f'ca = "{kafka.authority}"' if "SSL" in protocol else "")
    write_job(project, f"kafka://{kafka.addresses[protocol]}", connection=keys)
    assert read_numbers(project) == [0, 1, 2]


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_a_wrong_password_is_reported_with_the_address_and_is_not_shown(project, kafka, mechanism):
    address = kafka.addresses["SASL_SSL"]
    write_job(project, f"kafka://{address}", connection=login(project, mechanism, "not-the-secret") + f'ca = "{kafka.authority}"')
    output = failure(project)
    assert address in output and "password" in output and "not-the-secret" not in output, output


def test_a_certificate_of_another_authority_is_refused(project, kafka):
    write_job(project, f"kafka://{kafka.addresses['SSL']}", connection='ca = "public"')
    output = failure(project)
    assert kafka.addresses["SSL"] in output and "certificate" in output, output


@pytest.mark.parametrize("operation", [AclOperation.ALTER_CONFIGS, AclOperation.DESCRIBE], ids=["unseen", "unreadable"])
def test_a_topic_without_the_right_to_read_is_not_taken_for_empty(project, kafka, operation):
    def allow(allowed):
        rule = AclBinding(ResourceType.TOPIC, topic, ResourcePatternType.LITERAL, f"User:{USER}", "*", allowed, AclPermissionType.ALLOW)
        wait_for_all(client.create_acls([rule]))

    # ACLs outlive their topic.
    topic, client = f"guarded-{operation.value}", admin(kafka)
    allow(operation)
    kafka.create_topic(topic)
    send(producer(kafka), numbered(0, 3), topic)
    write_job(project, f"kafka://{kafka.addresses['SASL_PLAINTEXT']}", connection=login(project, "SCRAM-SHA-512"), topic=topic)
    output = failure(project)
    assert topic in output and "right" in output, output
    allow(AclOperation.READ)
    processes.wait_for("the new ACL", lambda: project.submit().returncode == 0)
    assert read_numbers(project) == [0, 1, 2]


def test_a_client_certificate_is_shown_to_a_broker_that_wants_one(project, kafka):
    kafka.send(3, 1)
    address, trust = kafka.addresses["MUTUAL"], f'ca = "{kafka.authority}"\n'
    write_job(project, f"kafka://{address}", connection=trust)
    output = failure(project)
    assert address in output and "client certificate" in output, output
    write_job(project, f"kafka://{address}", connection=trust + f'certificate = "{kafka.folder}/client.crt"\nkey = "{kafka.folder}/broker.key"')
    assert "not the key of the certificate" in failure(project)
    write_job(project, f"kafka://{address}", connection=trust + f'certificate = "{kafka.folder}/client.crt"\nkey = "{kafka.folder}/client.key"')
    assert read_numbers(project) == [0, 1, 2]


def test_without_the_check_of_names_the_authority_is_still_checked(project, kafka):
    kafka.send(3, 1)
    url = f"kafka://{kafka.addresses['OLD']}"
    write_job(project, url, connection=f'ca = "{kafka.authority}"')
    assert "check of names" in failure(project)
    write_job(project, url, connection='ca = "public"\nverify_hostname = false')
    assert "authority" in failure(project)
    write_job(project, url, connection=f'ca = "{kafka.authority}"\nverify_hostname = false')
    assert read_numbers(project) == [0, 1, 2]


@pytest.mark.parametrize(("listener", "remedy"), [("SSL", "wants TLS"), ("SASL_PLAINTEXT", "a login")])
def test_a_listener_that_wants_more_is_named_with_the_remedy(project, kafka, listener, remedy):
    write_job(project, f"kafka://{kafka.addresses[listener]}")
    output = failure(project)
    assert kafka.addresses[listener] in output and remedy in output, output
