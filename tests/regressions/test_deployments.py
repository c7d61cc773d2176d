"""A deployment runs as its owners describe it: with its Compose file, ports and roles."""

import pytest
from images import fault, job, service

COMPOSE = """
x-zabsim: { duration: 20s }
services:
  store:
    image: ./app.tar
    command: sh /store.sh
    env_file: store.env
    volumes: ["./store.sh:/store.sh:ro", "data:/data"]
    healthcheck: { test: test -e /data/b, interval: 1s }
    x-zabsim:
      expect: [{ never_prints: corrupt }]
  client:
    image: ./app.tar
    command: sh -c 'echo ${GREETING}; sleep 999'
    depends_on:
      store: { condition: service_healthy }
volumes:
  data:
"""
STORE = """
cd /data; test -s a || RECOVER; sleep 1; touch b
while true; do
    (sync; sleep 1; echo $VALUE) > a; sync
done
"""
FLAWED, FIXED = (STORE.replace("RECOVER", it) for it in ("echo corrupt", "echo $VALUE > a"))


@pytest.mark.slow
def test_a_bug_in_a_compose_project_is_found_shrunk_and_fixed(project, tmp_path):
    project.write("compose.yaml", COMPOSE)
    project.write(".env", "GREETING=hello")
    project.write("store.sh", FIXED)
    project.write("store.env", "VALUE=1")
    assert "hello" in project.run_file("compose.yaml")
    assert project.timed("client")[0][0] >= 1

    project.write("store.sh", FLAWED)
    project.zabsim("campaign", "compose.yaml", "--seeds=1..8", "--out=found", "--no-shrink", code=1)
    (failure,) = (tmp_path / "found/failures").iterdir()
    project.zabsim("shrink", failure, "--budget=20", "--out=minimal.toml")
    assert "corrupt" in project.zabsim("run", "minimal.toml", code=1)
    project.zabsim("verify", failure, "--runs=4", code=1)
    project.write("store.sh", FIXED)
    project.zabsim("verify", failure, "--runs=4")


def test_a_compose_file_accepts_a_failure(project):
    entry = "{ property: 'never-prints:store', when: %s, reason: known }"
    project.write(".env", "GREETING=hello")
    project.write("store.sh", "test -e /data/once || echo corrupt; touch /data/once; sync" + FIXED)
    project.write("store.env", "VALUE=1")
    for when, code in [("no fault had fired", 0), ("store lost its disk", 1)]:
        project.write("compose.yaml", COMPOSE.replace("20s", f"20s, accept: [{entry % when}]"))
        project.zabsim("run", "compose.yaml", code=code)


def test_client_ports(project):
    script = """sleep 3; echo {servers}
        for it in 's1 2181' 's2 2182' 's2 2181'; do
            (echo srvr; sleep 1) | nc $it 2>&1 | grep -c Mode || true
        done"""
    connect, *responses = project.run(job(script), servers=3, client_ports=[2181, 2182, 2183])
    assert connect == "s1:2181,s2:2182,s3:2183"
    assert responses == ["1", "1", "0"]
    assert "client_ports" in project.error(job("true"), servers=3, client_ports=[1, 2])


def test_a_shared_claim_is_a_fault_target(project):
    program = service(
        "echo $ROLE",
        copies=3,
        environment={"ROLE": "leader"},
        copy={1: {"environment": {"ROLE": "follower"}}},
        claims={"what": "role", "from": "leader", "until": "follower", "shared": True},
    )
    lines = project.run(program, fault=[fault({"crash": "holder:role"})])
    assert set(lines[3:]) == {"leader"}


def test_a_compose_failure_replays_elsewhere_and_verifies_with_the_fixed_file(project):
    text = """x-zabsim: {duration: 5s, fault: [{at: 1s, do: {pause: a}, for: 1s}]}
services:
  a: {image: ./app.tar, volumes: [./bin:/app], command: sh /app/main, environment: [CODE=%d]}"""
    project.write("bin/main", "sleep 3; exit $CODE")
    project.write("compose.yaml", text % 3)
    project.zabsim("run", "compose.yaml", "--out=saved", code=5)
    project.write("compose.yaml", text % 0)
    project.directory /= "bin"
    project.zabsim("replay", "../saved")
    project.zabsim("verify", "../saved", "--runs=2", code=1)
    project.zabsim("verify", "../saved", "--runs=2", "--with=../compose.yaml")
    (project.directory / "../app.tar").unlink()
    assert "app.tar" in project.zabsim("replay", "../saved", code=2)
