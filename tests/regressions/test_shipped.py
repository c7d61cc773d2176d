"""The code that users ship runs in `cargo test`, and against real servers on loopback."""

import contextlib
import itertools
import json
import os
import queue
import shutil
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from raw_scenarios import servers as scenario_servers
from raw_scenarios import slow

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/servers"))
from real import JARS, Servers  # noqa: E402

TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
SERVICES = ROOT / "examples/services"
JAAS = (
    "Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app=\"secret\"; };"
)


class PatientServers(Servers):
    """Grants long sessions, because other tests keep the machine busy."""

    def configuration(self, i):
        return super().configuration(i) + "maxSessionTimeout=60000\n"


def cargo(directory, *arguments, code=0, target="services", **variables):
    """Run Cargo outside zabsim's own workspace, with its default profile to build faster."""
    variables = {
        "CARGO_TARGET_DIR": str(TARGET / target),
        "CARGO_PROFILE_DEV_DEBUG": "false",
        "RUST_BACKTRACE": "0",
    } | variables
    done = subprocess.run(
        ["cargo", *arguments], cwd=directory, env=os.environ | variables, text=True,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )
    assert done.returncode == code, done.stdout[-6000:]
    return done.stdout


@pytest.fixture(scope="module")
def probe():
    examples = ["--example=shipped-client", "--example=own-client-service"]
    subprocess.run(["cargo", "build", *examples], cwd=ROOT, check=True)
    return str(TARGET / "debug/examples/shipped-client")


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("servers")
    (directory / "jaas.conf").write_text(JAAS)
    provider = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
    options = f"-Djava.security.auth.login.config={directory}/jaas.conf"
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("JDK_JAVA_OPTIONS", f"{options} -Dzookeeper.authProvider.1={provider}")
        with PatientServers(directory) as ensemble:
            patch.undo()
            yield ensemble


@contextlib.contextmanager
def running(*commands):
    """Yield the processes, and a function that returns the next line as (index, text)."""
    lines = queue.Queue()
    processes = [subprocess.Popen(words, stdout=subprocess.PIPE, text=True) for words in commands]

    def forward(index):
        for line in processes[index].stdout:
            lines.put((index, line))

    for index in range(len(processes)):
        threading.Thread(target=forward, args=[index], daemon=True).start()
    try:
        yield processes, lambda: lines.get(timeout=120)
    finally:
        for process in processes:
            process.kill()
            process.wait()


@pytest.mark.parametrize("mode", ["requests", "logins", "suspended"])
def test_the_client_works_with_real_servers(probe, servers, mode):
    subprocess.run([probe, mode, servers.hosts], check=True, timeout=120)


def test_the_client_uses_tls(probe, project):
    project.zabsim("certs", "certs")
    jaas = project.write("jaas.conf", JAAS)
    certs = project.directory / "certs"
    serve = [os.environ["ZABSIM"], "serve", "--port=0", "--json", f"--jaas={jaas}"]
    options = [f"--tls={certs}", "--require=sasl,tls", f"--out={project.directory}/saved"]
    with running(serve + options) as (_, next_line):
        hosts = json.loads(next_line()[1])["connect"]
        subprocess.run([probe, "tls", hosts, certs / "ca.pem"], check=True, timeout=120)


@pytest.mark.parametrize("recipe", ["lock", "election"])
def test_a_recipe_excludes_curator(probe, servers, recipe):
    names = ["curator-client", "curator-framework", "curator-recipes", "guava", "slf4j-api"]
    jars = ":".join(f"{JARS}/{name}.jar" for name in [*names, "zookeeper", "zookeeper-jute"])
    rival = f"java -cp {jars} {ROOT}/tests/clients/shipped/Rival.java {recipe} {servers.hosts}"
    # One pipe keeps the lines of both programs in order.
    script = f"{rival} & trap 'kill $(jobs -p)' EXIT; {probe} {recipe} {servers.hosts} ours & wait"
    with running(["bash", "-c", script]) as ([shell], next_line):
        try:
            lines = []
            while lines.count("holds\n") < 3:
                lines.append(next_line()[1])
        finally:
            shell.terminate()
            shell.wait()
    assert all(line.startswith(word) for line, word in zip(lines, itertools.cycle("hr"))), lines
    # Curator prints no token, and the two take turns once both have started.
    assert lines[-3].startswith("holds "), lines


def native_service(name):
    """Return the command of a service, and the text that it prints when it holds its role."""
    tree = cargo(SERVICES / name, "tree", "--edges=normal", RUSTFLAGS="")
    for part in ["zabsim-engine", "zabsim-core", "replacements", "madsim v"]:
        assert part not in tree
    if name == "own-client":
        return TARGET / "debug/examples/own-client-service", "working"
    cargo(SERVICES / name, "build", "--example=scheduler", RUSTFLAGS="")
    return TARGET / "services/debug/examples/scheduler", "became leader"


@pytest.mark.parametrize("name", ["own-client", "zookeeper-client"])
def test_a_service_survives_the_kill_of_the_leader_and_of_the_holder(probe, servers, name):
    command, text = native_service(name)
    with running(*[[command, servers.hosts]] * 3) as (copies, next_line):
        def next_holder(other_than=None):
            while text not in (found := next_line())[1] or found[0] == other_than:
                pass
            return found[0]

        next_holder()
        leader = servers.leader()
        servers.kill(leader)
        holder = next_holder()
        copies[holder].kill()
        next_holder(other_than=holder)
        assert sum(copy.poll() is None for copy in copies) == 2
    servers.start(leader)
    servers.wait()


@pytest.mark.parametrize("recipe", ["lock", "election", "queue"])
@pytest.mark.parametrize(("release", "runs"), [("built-in", 5), slow("3.10.0", 200)])
def test_the_client_survives_random_faults_as_a_program(probe, project, recipe, release, runs):
    program = {"name": "app", "run": [probe, recipe, "{servers}", "{name}"], "copies": 3}
    if recipe != "queue":
        program["claims"] = {"what": recipe, "from": "^holds", "until": "^releases"}
    keys = {"duration": "20s", "warm_up": {}, "random": {"profile": "standard"}}
    project.scenario(program, **keys, **scenario_servers(release, 3))
    project.timeout = None
    project.zabsim("campaign", "app.toml", f"--seeds=1..={runs}", "--no-shrink")


@pytest.fixture
def simulation(tmp_path):
    """Return a copy of the workspace that simulates the service on zookeeper-client."""
    ignored = shutil.ignore_patterns("target", "Cargo.lock")
    service = shutil.copytree(SERVICES / "zookeeper-client", tmp_path / "service", ignore=ignored)
    manifest = service / "simulation/Cargo.toml"
    text = manifest.read_text().replace("../../../../sim", f"{ROOT}/sim")
    manifest.write_text(text.split("[profile")[0])
    return manifest.parent


def test_a_service_on_zookeeper_client_runs_in_cargo_test(simulation):
    """The copy has no lock file, so this also tests the client's latest compatible release."""
    test = simulation / "tests/election.rs"
    test.write_text(test.read_text().replace("1..=20", "1..=6").replace("#[should_panic", "// "))
    output = cargo(simulation, "test", code=101, target="bridge")
    for text in ["one_scheduler_leads ... ok", 'both hold "leader"', "INFO became leader"]:
        assert text in output


@pytest.mark.slow
def test_a_wrong_setup_of_the_bridge_names_the_fix(simulation):
    assert "rustflags = " in cargo(simulation, "check", "--tests", code=101, RUSTFLAGS="")
    manifest = simulation / "Cargo.toml"
    manifest.write_text(manifest.read_text().split("[patch")[0])
    (simulation / "Cargo.lock").unlink()
    output = cargo(simulation, "check", "--tests", code=101, target="bridge")
    assert "copy the `[patch.crates-io]` section" in output


@pytest.mark.slow
def test_the_bridge_supports_the_latest_release_of_the_client(simulation):
    cargo(simulation.parent, "add", "zookeeper-client@*")
    cargo(simulation, "test", "one_scheduler_leads", target="bridge")
