"""`zabsim init` adapts a kazoo program that reads its address from a configuration file."""

import os
import subprocess

import pytest

APP = """
import json, sys, time
from kazoo.client import KazooClient
settings = json.load(open((sys.argv + ["config/app.json"])[1]))
assert settings["label"] == "${name}"
client = KazooClient(settings["zookeeper"])
client.start()
print("waiting for leadership")
ELECT
print("became leader")
time.sleep(999)
"""
SETTINGS = '{"zookeeper": "zk1.example:2181,zk2.example:2181", "label": "${name}"}'


def init(directory, elect, *arguments):
    (directory / "config").mkdir()
    (directory / "config/app.json").write_text(SETTINGS)
    (directory / "config/app.json").chmod(0o600)
    (directory / "app.py").write_text(APP.replace("ELECT", elect))
    command = [os.environ["ZABSIM"], "init", "--", "python3", "app.py", *arguments]
    subprocess.run(command, cwd=directory, check=True)
    return (directory / "app.toml").read_text()


@pytest.mark.parametrize("arguments", [[], ["./config/app.json"]])
def test_the_starter_scenario_finds_a_split_brain(tmp_path, arguments):
    scenario = init(tmp_path, 'client.Lock("/leader").acquire()', *arguments)
    assert "\ncopies = 3\n" in scenario
    assert "from = 'became leader'" in scenario
    assert (tmp_path / "config/app.json").read_text() == SETTINGS
    assert (tmp_path / "app.config.app.json.in").stat().st_mode & 0o777 == 0o600

    (tmp_path / "app.toml").write_text(scenario.replace("# claims", "claims"))
    command = [os.environ["ZABSIM"], "run", "app.toml", "--seeds", "1..8", "--jobs", "2"]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "one-holder" in ran.stdout


def test_a_program_that_must_be_alone_keeps_one_copy(tmp_path):
    scenario = init(tmp_path, 'client.create("/only", ephemeral=True)')
    assert "\n# copies = 3\n" in scenario
    assert "with 3 copies" in scenario


@pytest.mark.parametrize(
    ("copied", "arguments"),
    [("app.conf", []), (".env", []), ("linked.conf", []), (".env", ["./.env", "./unread.conf"])],
)
def test_only_used_files_are_copied_and_ignored_ones_stay_ignored(tmp_path, copied, arguments):
    def run(*command):
        variables = os.environ | {"API_KEY": "qzmarker-shell"}
        options = {"cwd": tmp_path, "env": variables, "capture_output": True, "text": True}
        return subprocess.run(command, check=False, **options).stdout

    run("git", "init")
    (tmp_path / ".gitignore").write_text(".env\n")
    (tmp_path / ".env").write_text("ZK=localhost:2181\nPASSWORD=qzmarker-file\n")
    (tmp_path / "linked.conf").symlink_to(".env")
    for name in ["app.conf", "unread.conf"]:
        (tmp_path / name).write_text("zk=localhost:2181\n")
    script = f"cat {copied}; exit 1"
    options = ["--name", "app", "--env", "API_KEY=qzmarker-shell"]
    run(os.environ["ZABSIM"], "init", *options, "--", "sh", "-c", script, *arguments)
    assert run("git", "grep", "--untracked", "-l", "qzmarker") == ""
    assert [path.name for path in tmp_path.rglob("*.in")] == [f"app.{copied}.in"]
    assert "=s1:2181" in run(os.environ["ZABSIM"], "run", "app.toml")


def test_a_missing_dependency_is_named(tmp_path):
    connect = """
import socket
for address in ("orders-db", "10.9.8.7", "localhost"):
    try: socket.create_connection((address, 5432))
    except OSError: pass
"""
    scenario = init(tmp_path, connect)
    assert scenario.count("did not resolve") == 1
    assert '"orders-db" did not resolve; run it as a [[program]]' in scenario
    assert "could not reach 10.9.8.7:5432" in scenario


def test_the_suggestion_for_several_locks_holds_without_faults(tmp_path):
    work = """
for shard in "abcd" * 9:
    with client.Lock("/" + shard):
        print("acquired shard", shard), time.sleep(0.5), print("released shard", shard)
time.sleep(999)
"""
    scenario = init(tmp_path, work)
    assert "from = 'acquired shard (?<what>" in scenario
    scenario = scenario.replace("# claims", "claims").replace('= "standard"', '= "calm"')
    (tmp_path / "app.toml").write_text(scenario)
    subprocess.run([os.environ["ZABSIM"], "run", "app.toml"], cwd=tmp_path, check=True)
