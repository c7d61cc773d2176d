"""A Compose file without zabsim's keys gets readiness, restarts and workloads from a trial run."""

import json
import subprocess
import tomllib
from pathlib import Path

import pytest
from images import fault, job, libraries, service

STORE = "mkdir -p /www; echo hello >/www/index.html; exec busybox httpd -f -p 80 -h /www"
KILLS = [
    fault({"crash": "store", "unsynced": "kept"}, at=5, lasts=6),
    fault({"crash": "api", "unsynced": "kept"}, at=6, lasts=1),
]


def container(script, **keys):
    return {"image": "./app.tar", "command": ["sh", "-ec", script.replace("$", "$$")]} | keys


def write(project, services, **extension):
    project.write("compose.yaml", json.dumps({"services": services, "x-zabsim": extension}))


def run(project, *arguments, code=0):
    """Return stdout and stderr."""
    command = [*project.command, *(arguments or ["run", "compose.yaml", "--out=saved", "--force"])]
    variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(project.directory / "cache")}
    done = subprocess.run(
        command,
        cwd=project.directory,
        env=variables,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=300,
    )
    assert done.returncode == code, done.stdout
    return done.stdout


def saved_programs(project):
    scenario = tomllib.loads((project.directory / "saved/scenario.toml").read_text())
    return {it["name"]: it for it in scenario["program"]}


def test_faults_wait_for_ports_and_setups(project):
    store = container(f"sleep 20; {STORE}", ports=["8080:80", "9090:90"], restart="always")
    setup = container("sleep 25; busybox wget -qO- http://store/")
    write(project, {"store": store, "setup": setup})
    output = run(project)
    programs = saved_programs(project)
    assert programs["store"]["ready"] == {"port": 80}
    assert programs["setup"]["ready"] == {"exit": True}
    assert programs["http-writer"]["environment"]["SERVERS"] == "store:80"
    assert "no client of yours uses store" in output
    assert "faults wait for setup" in output
    report = json.loads((project.directory / "saved/run.json").read_text())
    assert min(it["at_ms"] for it in report["faults"]) >= 25_000


def test_a_port_that_stops_responding_fails(project):
    script = f"test -e /ran && exec nc -ll -p 80 -e true; touch /ran; {STORE}"
    write(project, {"store": container(script, ports=["8080:80"])}, fault=KILLS[:1])
    assert "store:80 does not respond" in run(project, code=5)


@pytest.mark.parametrize(
    ("failure", "extension", "code", "text"),
    [
        ("exit 1", {}, 0, "zabsim restarted api"),
        ("exit 1", {"strict": True}, 5, "api failed with exit code 1"),
        ("touch /broken; exit 1", {}, 5, "api failed with exit code 1"),
        (
            "echo 'panic: runtime error: index out of range' >&2; exit 2",
            {},
            5,
            "index out of range",
        ),
    ],
)
def test_a_service_without_a_policy_restarts_after_a_fault(project, failure, extension, code, text):
    script = (
        f"sleep 1; test ! -e /broken; busybox wget -qO- http://store/ || {{ {failure}; }}; {STORE}"
    )
    write(project, {"store": container(STORE), "api": container(script)}, fault=KILLS, **extension)
    assert text in run(project, code=code)


def test_an_exit_without_a_fault_is_not_restarted(project):
    write(project, {"store": container(STORE), "api": container("sleep 1; exit 1")}, fault=KILLS)
    assert "at 1.0" in run(project, code=5)


@pytest.mark.parametrize(("kind", "code"), [("workload", 0), ("service", 3)])
def test_workloads_stop_before_the_checks(project, kind, code):
    items = {"submitted": r"^acked (?<item>\d+)", "processed": r"^(?<item>\d+)$"}
    script = "while n=$((n + 1)); do echo $n >>/shared/log; echo acked $n; sleep 1; done"
    expect = [items | {"processed_by": "reader", "within": "10ms"}]
    writer = service(script, volumes=["log:/shared"], expect=expect) | {"kind": kind}
    script = 'until old=$new; new=$(cat /shared/log); [ "$old" = "$new" ]; do sleep 5; done'
    reader = job(f'{script}; echo "$new"; sleep 40', name="reader", kind="check")
    project.scenario(writer, reader | {"volumes": ["log:/shared"]})
    assert ('kind = "workload"' in run(project, "run", "app.toml", code=code)) == (code != 0)


def test_zookeeper_keeps_its_workload_beside_other_services(project):
    services = {"zookeeper": {"image": "zookeeper:3.9"}, "store": container(STORE)}
    write(project, services, zookeeper="built-in", duration="10s")
    assert "Checked    0 operations" not in run(project)


@pytest.fixture
def redis(project):
    """Give the default image the machine's Redis."""
    programs = {f"bin/{it}": Path(f"/usr/bin/{it}") for it in ["redis-server", "redis-cli"]}
    applets = "cut head md5sum sed seq sort tail timeout tr".split()
    tools = {f"bin/{it}": Path("/bin/busybox") for it in applets}
    project.image(
        programs | tools | libraries("/usr/bin/redis-server") | libraries("/usr/bin/redis-cli")
    )

    def write_file(options, restart=(), others=(), **extension):
        command = f"redis-server --protected-mode no --dir /data {options}"
        keys = {"image": "./app.tar", "restart": "always", "ports": ["6379:6379"]}
        services = {"cache": keys | {"command": command} | dict(restart)}
        for name, other in dict(others).items():
            services[name] = keys | {"command": other, "ports": []}
        write(project, services, **{"duration": "20s"} | extension)

    return write_file


DURABLE = "--appendonly yes --appendfsync always"


def crash(unsynced, at=10):
    return [fault({"crash": "cache", "unsynced": unsynced}, at=at, lasts=1)]


def test_a_durable_redis_keeps_every_write(project, redis):
    redis(f"{DURABLE} --requirepass example-password")
    output = run(project, "campaign", "compose.yaml", "--seeds=1..4", "--jobs=1", "--out=all", "-v")
    assert "added the Redis workload for cache" in output
    [row] = [it.split() for it in output.splitlines() if "items:redis-writer" in it]
    assert row[row.index("items:redis-writer") + 1 :][:5] == ["passed", "4", "0", "0", "0"]


@pytest.mark.parametrize(
    ("options", "unsynced", "setting"),
    [
        ("", "kept", "appendonly yes"),
        ("--appendonly yes --appendfsync no", "lost", "appendfsync always"),
    ],
)
@pytest.mark.slow
def test_a_documented_loss_is_reported_with_its_setting(project, redis, options, unsynced, setting):
    redis(options, fault=crash(unsynced))
    [line] = [it for it in run(project).splitlines() if it.startswith("Accepted")]
    assert "documented loss" in line
    assert setting in line


def test_a_loss_that_no_fault_explains_fails(project, redis):
    # A kill does not explain the loss, and the power loss precedes the writes that are lost.
    faults = crash("lost", at=2) + crash("kept", at=15)
    redis("--appendonly yes", {"tmpfs": "/data"}, fault=faults)
    assert "never processed" in run(project, code=1)


@pytest.mark.parametrize(("at", "code"), [(3, 0), (4, 1)])
def test_a_documented_loss_has_a_window(project, redis, at, code):
    # The file is on a tmpfs, so the power loss takes every write, from 1 s on. The window is 2 s.
    redis("--appendonly yes", {"tmpfs": "/data"}, fault=crash("lost", at=at), duration="5s")
    output = run(project, code=code)
    too_old = "s old when cache lost power, but only losses of 2"
    assert ("Accepted" if code == 0 else too_old) in output


def test_each_cluster_is_found_by_its_processes_and_has_its_own_excuses(project, redis):
    # No name or command shows that the script starts a server, or on which port.
    hidden = ["sh", "-c", "name=redis; exec $${name}-server --protected-mode no --port 7000"]
    faults = crash("kept", at=5)
    redis(DURABLE, {"tmpfs": "/data"}, {"other": hidden}, fault=faults, duration="8s")
    assert "never processed" in run(project, code=1)
    programs = saved_programs(project)
    writers = [programs["redis-writer"], programs["redis-2-writer"]]
    servers = [writer["environment"]["SERVERS"] for writer in writers]
    assert servers == ["cache:6379", "other:7000"]


@pytest.mark.slow
def test_a_replication_group_must_end_with_one_primary(project, redis):
    others = {
        "replica": f"redis-server --protected-mode no {DURABLE} --replicaof cache 6379",
        "watchdog": ["sh", "-c",
                     "until timeout 2 redis-cli -h cache ping | grep -q PONG; do :; done; "
                     "while timeout 2 redis-cli -h cache ping; do sleep 1; done; "
                     "redis-cli -h replica replicaof no one; sleep 9999"],
    }
    redis(DURABLE, others=others, fault=[fault({"pause": "cache"}, at=10, lasts=5)])
    assert "one replication group has 2 primaries" in run(project, code=5)


@pytest.mark.parametrize(
    ("check", "code", "text"),
    [
        ({"start_period": "30s"}, 0, "store"),
        ({}, 3, "its health check never succeeded"),
        ({"disable": True}, 2, "`store` has no health check"),
    ],
)
def test_a_dependent_service_gives_up_on_an_unhealthy_one(project, check, code, text):
    check = {"test": "test -e /www", "interval": "1s", "retries": 3} | check
    depends = {"store": {"condition": "service_healthy"}}
    store = container(f"sleep 20; {STORE}", healthcheck=check)
    api = container(STORE, depends_on=depends)
    write(project, {"store": store, "api": api}, fault=[], duration="1s")
    assert text in run(project, code=code)


def test_keys_with_one_name_are_one_volume_or_network(project):
    store = container(STORE, volumes=["a:/www"], networks=["a"])
    script = "sleep 1; cat /www/index.html; busybox wget -qO- http://store/"
    services = {"store": store, "api": container(script, volumes=["b:/www"], networks=["b"])}
    named = {key: {"name": "shared"} for key in "ab"}
    file = {"services": services, "volumes": named, "networks": named, "x-zabsim": {"fault": []}}
    project.write("compose.yaml", json.dumps(file))
    run(project)


@pytest.mark.parametrize("variable", ["REDIS_PASSWORD", "REDIS_SENTINEL_QUORUM"])
def test_a_variable_that_the_server_ignores_hides_no_loss(project, redis, variable):
    keys = {"tmpfs": "/data", "environment": {variable: "example-password"}}
    redis(DURABLE, keys, fault=crash("lost", at=3), duration="5s")
    assert "never processed" in run(project, code=1)


@pytest.mark.slow
def test_a_replica_must_reach_its_primary(project, redis):
    replica = "redis-server --protected-mode no --replicaof cache 6380"
    redis(DURABLE, others={"replica": replica}, fault=[], duration="1s")
    assert "replica:6379 matches no primary" in run(project, code=5)


def test_all_missing_images_are_reported_with_the_warnings(project):
    write(project, {"a": {"image": "./a.tar"}, "b": {"image": "./b.tar", "cap_add": ["NET_ADMIN"]}})
    output = run(project, code=2)
    assert "unavailable: ./a.tar, ./b.tar" in output
    assert "ignores cap_add" in output


def test_a_workload_without_credentials_names_the_idle_services(project, redis):
    project.write("redis.conf", "requirepass example-password\n")
    redis("--include /redis.conf", {"volumes": ["./redis.conf:/redis.conf"]}, fault=[])
    output = run(project)
    assert "the Redis workload cannot start, so these services stay idle: cache" in output
    assert "NOAUTH" in output


def test_init_writes_the_workload_that_a_run_would_get(project, redis):
    redis("", fault=crash("kept"))
    run(project)
    expected = (project.directory / "saved/scenario.toml").read_text()
    run(project, "init", "compose.yaml")
    assert "already exists" in run(project, "init", "compose.yaml", code=2)
    run(project, "run", "compose.toml", "--out=saved", "--force")
    assert (project.directory / "saved/scenario.toml").read_text() == expected
