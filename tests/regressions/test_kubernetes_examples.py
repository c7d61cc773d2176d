"""The manifests in examples/kubernetes pass, and fail with each publicly reported mistake."""

import re

import pytest
from test_compose_examples import ROOT, build, campaign

READINESS = """\
          readinessProbe:
            exec:
              command: [sh, -c, "printf srvr | nc -w 2 localhost 2181 | grep Mode"]
            periodSeconds: 5
            timeoutSeconds: 5
"""
RUOK = "ruok | nc -w 2 localhost 2181 | grep imok"

# The correct text, the mistake, and a part of the finding. The comments name the GitHub reports.
MISTAKES = {
    # GoogleCloudPlatform/click-to-deploy#2812
    "claim": ("mountPath: /data", "mountPath: /opt/data", "volume"),
    # confluentinc/cp-helm-charts#242
    "readiness": (READINESS, "", "use a readiness probe"),
    # helm/charts#23862
    "liveness": (RUOK, "srvr | nc -w 2 localhost 2181 | grep Mode", "liveness probe"),
    # helm/charts#21865
    "addresses": ("Addresses: true", "Addresses: false", "the Service zk-peers"),
    # Yolean/kubernetes-kafka#226
    "order": ("Policy: Parallel", "Policy: OrderedReady", "podManagementPolicy"),
}


def with_mistake(name):
    correct, mistaken, _ = MISTAKES[name]
    text = (ROOT / "examples/kubernetes/zookeeper.yaml").read_text()
    assert correct in text
    return text.replace(correct, mistaken).replace("./target", f"{ROOT}/target")


@pytest.mark.slow
@pytest.mark.parametrize("path", ["examples/kubernetes/zookeeper.yaml", "examples/kubernetes"])
def test_the_examples_fail_only_by_zookeepers_own_bug(path, tmp_path):
    build("zookeeper-3.9", "kafka")
    result = campaign(path, 20, tmp_path / "out", fail_fast=False)
    assert "20 runs in" in result.stdout
    # With ZOOKEEPER-1549, a server keeps an uncommitted write that it has put into a snapshot.
    failed = set(re.findall(r"^\d+\. (\S+) \(", result.stdout, re.MULTILINE))
    assert failed <= {"snapshot-reads"}, result.stdout
    assert result.returncode == len(failed), result.stdout


@pytest.mark.slow
@pytest.mark.parametrize("name", MISTAKES)
def test_a_campaign_names_the_mistake(name, tmp_path):
    build("zookeeper-3.9")
    (tmp_path / "app.yaml").write_text(with_mistake(name))
    result = campaign(tmp_path / "app.yaml", 20, tmp_path / "out")
    assert result.returncode != 0
    assert MISTAKES[name][2] in result.stdout


WEIGHTS = "ZOO_CFG_EXTRA='group.1=1:2:3 weight.1=10 weight.2=1 weight.3=1'"
MISSING_VOTERS = 'ZOO_SERVERS="$ZOO_SERVERS server.4=zk-3:2888:3888 server.5=zk-4:2888:3888"'
EVICTION = 'fault = [{ at = "15s", do = { evict = "s1" } }]'


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variables", "change", "keys", "finding"),
    [
        ("ZOO_SERVERS=${ZOO_SERVERS//2181/2182}", ("localhost 2181", "localhost 2182"), "", None),
        ("ZOO_CFG_EXTRA=localSessionsEnabled=true", ("", ""), "", None),
        (WEIGHTS, ("", ""), EVICTION, "an eviction took the quorum away"),
        (MISSING_VOTERS, ("", ""), EVICTION, "lists 5 voters, but only 3 exist"),
        ("ZOO_SERVERS=", ("", ""), "", "standalone servers without a member list"),
        ("", ("grep imok", "sed s/im/not-/; false"), "", 'serves clients, and prints "not-ok"'),
    ],
    ids=["port", "local-sessions", "weights", "missing-voters", "standalone", "probe"],
)
def test_the_settings_come_from_the_running_servers(variables, change, keys, finding, tmp_path):
    build("zookeeper-3.9")
    text = with_replicas(3).replace("ZOO_MY_ID=", f"{variables} ZOO_MY_ID=").replace(*change)
    (tmp_path / "app.yaml").write_text(text)
    text = f'extends = "app.yaml"\nduration = "40s"\nrandom.profile = "none"\n{keys}'
    (tmp_path / "app.toml").write_text(text)
    result = campaign(tmp_path / "app.toml", 1, tmp_path / "out")
    assert result.returncode == bool(finding), result.stdout
    assert (finding or "no failure") in result.stdout


def with_replicas(count):
    text = (ROOT / "examples/kubernetes/zookeeper.yaml").read_text()
    [last] = re.findall(r" *server.3=.*\n", text)
    more = (
        last.replace("3=zk-2", f"{number}=zk-{number - 1}") for number in range(3, count + 1)
    )
    text = text.replace(last, "".join(more)).replace("replicas: 3", f"replicas: {count}")
    return text.replace("./target", f"{ROOT}/target")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "finding"),
    [
        (with_replicas(4).replace("replicas: 4", "replicas: 3"), with_replicas(4), None),
        (with_replicas(3), with_replicas(5), "both lead epoch"),
        (with_replicas(5), with_replicas(3), "before you lower `replicas`"),
        (with_replicas(3), with_replicas(3).replace("grep Mode", "grep mode"), "readiness probe"),
    ],
    ids=["grows", "splits", "shrinks", "stalls"],
)
def test_an_upgrade_of_the_ensemble(before, after, finding, tmp_path):
    build("zookeeper-3.9")
    (tmp_path / "app.yaml").write_text(before)
    (tmp_path / "next.yaml").write_text(after)
    text = 'extends = "app.yaml"\nupgrade = "next.yaml"\nduration = "20s"\nrandom.profile = "none"'
    (tmp_path / "app.toml").write_text(text)
    result = campaign(tmp_path / "app.toml", 1, tmp_path / "out")
    assert result.returncode == bool(finding), result.stdout
    assert (finding or "no failure") in result.stdout
