"""A workload excuses a loss only on its server, after its event and within its window.

test_compose_defaults.py has the same tests for Redis. Except for Kafka, another container deletes
the item whose acknowledgment begins the faults, so the time of a fault is that item's age.
"""

import json
import os
import subprocess

import pytest
from images import fault, toml
from test_compose_examples import ROOT, build

pytestmark = pytest.mark.slow

PATRONI = {
    "PATRONI_ZOOKEEPER_HOSTS": "'zookeeper:2181'",
    "PATRONI_SUPERUSER_PASSWORD": "example",
    "PATRONI_REPLICATION_PASSWORD": "example",
}
KAFKA = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://store:9092",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
}
SASL = {
    "KAFKA_ADVERTISED_LISTENERS": "SASL_PLAINTEXT://store:9092",
    "KAFKA_LISTENERS": "SASL_PLAINTEXT://:9092",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "SASL_PLAINTEXT",
    "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
    "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
    "KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG":
    "org.apache.kafka.common.security.plain.PlainLoginModule required "
    'username="app" password="example-password" user_app="example-password";',
    "KAFKA_CLIENT_USERS": "app,other",
    "KAFKA_CLIENT_PASSWORDS": "example-password,unused",
}
MOUNTS = [f"{ROOT}/examples/compose/patroni/cluster.yml:/etc/patroni/20-cluster.yml:ro"]
SERVERS = {
    "clickhouse": {"volumes": ["/var/lib/clickhouse"]},
    "solr": {"environment": {"ZK_HOST": "zookeeper:2181", "SOLR_HOST": "store"}},
    "cp-kafka": {"environment": KAFKA, "tmpfs": "/var/lib/kafka/data"},
    "patroni": {"environment": PATRONI, "volumes": [*MOUNTS, "./lazy.yml:/etc/patroni/30.yml:ro"]},
}
ERASERS = {
    "clickhouse": "clickhouse-client --host store -q 'ALTER TABLE zabsim DELETE WHERE item = 45'",
    "solr": "curl -s store:8983/solr/zabsim/update -H Content-Type:application/json "
    """-d '{"delete": "45"}'""",
    "cp-kafka": ":",
    "patroni": "PGPASSWORD=example psql -h store -U postgres -c 'SET synchronous_commit = on' "
    "-c 'DELETE FROM zabsim'",
}


def zabsim(directory, *arguments):
    return subprocess.run(
        [os.environ["ZABSIM"], *arguments], cwd=directory, text=True, capture_output=True
    )


def image(system):
    return f"oci:{ROOT}/target/images:{system}"


def deploy(directory, system, **services):
    """Write the workload of a deployment to compose.toml, and return its text."""
    build(system)
    services = {name: {"image": image(system), "restart": "always"} | keys
                for name, keys in services.items()}
    services["zookeeper"] = {"image": "zookeeper:3.9"}
    project = {"services": services, "x-zabsim": {"zookeeper": "built-in"}}
    (directory / "compose.yaml").write_text(json.dumps(project))
    (directory / "lazy.yml").write_text('postgresql: {parameters: {synchronous_commit: "off"}}')
    done = zabsim(directory, "init", "compose.yaml")
    assert done.returncode == 0, done.stderr
    text = (directory / "compose.toml").read_text()
    # Kafka's broker loses all records, so its faults begin with the first.
    (directory / "compose.toml").write_text(text.replace(r'"value":"9\d', '"value":"0'))
    return text


def crash(host, unsynced, at, lasts=1):
    return fault({"crash": host, "unsynced": unsynced}, lasts=lasts) | {"at": f"{at * 1000:.0f}ms"}


def run(directory, system, *faults, duration=45):
    script = f"until {ERASERS[system]}; do sleep 1; done; sleep 9999"
    eraser = {"name": "other", "image": image(system), "entrypoint": ["sh", "-c", script]}
    eraser |= {"after": [f"{system.removeprefix('cp-')}-writer"], "restart": "1s"}
    keys = {
        "extends": "compose.toml",
        "duration": f"{duration}s",
        "random": {"profile": "none"},
        "program": [eraser],
        "fault": list(faults),
    }
    (directory / "app.toml").write_text("".join(f"{key} = {toml(keys[key])}\n" for key in keys))
    return zabsim(directory, "run", "app.toml")


def check(done, text):
    assert text in done.stdout, done.stdout + done.stderr
    assert done.returncode == (text != "documented loss"), done.stdout


@pytest.fixture(scope="module", params=SERVERS)
def deployment(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp(request.param)
    deploy(directory, request.param, store=SERVERS[request.param])
    return directory, request.param


@pytest.mark.parametrize("bound", ["none", "window", "server", "event"])
def test_only_a_loss_within_all_bounds_passes(deployment, bound):
    directory, system = deployment
    within, beyond = (0.5, 1.5) if system == "patroni" else (40, 42)
    # PostgreSQL documents its loss for any crash, and the others only for a power loss.
    harmless = crash("store", "kept", within)
    if system == "patroni":
        harmless = fault({"restart": "store"}) | {"at": "500ms"}
    faults, text = {
        "none": ([crash("store", "lost", within)], "documented loss"),
        "window": ([crash("store", "lost", beyond)], "old when store lost power, but"),
        "server": ([harmless, crash("other", "lost", within)], "no accepted cause followed it"),
        "event": ([harmless], "no accepted cause followed it"),
    }[bound]
    check(run(directory, system, *faults), text)


@pytest.mark.parametrize(
    ("paused_at", "host", "text"),
    [
        (1, "store", "documented loss"),
        (3, "store", "old when the next fault began, but"),
        (1, "replica", "no accepted cause followed it"),
    ],
)
def test_a_failover_excuses_only_what_a_fault_kept_from_a_replica(tmp_path, paused_at, host, text):
    node = {"environment": PATRONI, "volumes": MOUNTS}
    late = {"entrypoint": ["sh", "-c", "sleep 20; exec entrypoint.sh patroni /etc/patroni"]}
    deploy(tmp_path, "patroni", store=node, replica=node | late)
    faults = fault({"pause": "replica"}, at=paused_at, lasts=1), crash(host, "kept", 40, lasts=40)
    check(run(tmp_path, "patroni", *faults, duration=90), text)


def test_the_kafka_workload_logs_in_as_the_first_client(tmp_path):
    text = deploy(tmp_path, "cp-kafka", store={"environment": KAFKA | SASL})
    assert "Kafka acknowledges before its fsync" in text
