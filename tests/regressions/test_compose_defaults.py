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
    tools = {
        f"bin/{it}": Path("/bin/busybox") for it in ["md5sum", "sed", "seq", "sort", "timeout"]
    }
    project.image(
        programs | tools | libraries("/usr/bin/redis-server") | libraries("/usr/bin/redis-cli")
    )

    def write_file(options, restart=(), **extension):
        command = f"redis-server --protected-mode no --dir /data {options}"
        keys = {"image": "./app.tar", "restart": "always", "ports": ["6379:6379"]}
        services = {"cache": keys | {"command": command} | dict(restart)}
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
    assert row[row.index("items:redis-writer") + 1 :][:5] == ["held", "4", "0", "0", "0"]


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
