"""The checks and the default workload suit every release of ZooKeeper."""

import json
import shutil
from pathlib import Path

import pytest
from images import HERE, fault
from raw_scenarios import jars, python, run_app, script, servers, slow

RELEASES = ["built-in", "3.4.14", "3.8.4", "3.9.5"]
READ_SYSTEM_NODES = """
session = Session(server)
for path in ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"]:
    session.send(GET_ACL, path)
    for read in [EXISTS, GET, CHILDREN, CHILDREN_2]:
        session.send(read, path, True)
print(session.wait())
"""
WRITE_SYSTEM_NODES = """
for path in ["/zookeeper", "/zookeeper/quota", "/zookeeper/config"]:
    session.call(SET, path, "", -1)
    session.call(SET_ACL, path, OPEN_ACL, -1)
    session.call(CREATE, path + "/child", "", OPEN_ACL, 0)
    session.call(CREATE, path, "", OPEN_ACL, 0)
    session.call(DELETE, path, -1)
"""
NO_NODE = "-101"


@pytest.mark.parametrize(
    ("release", "rounds", "seed"),
    [("built-in", 200, 1), ("3.4.14", 60, 1)]
    + [slow(release, 150, seed) for release in RELEASES for seed in range(2, 6)],
)
def test_random_watch_restorations_pass(project, release, rounds, seed):
    program = python(HERE / "restore_watches.py", "{servers}", release, rounds)
    keys = {"seed": seed, "duration": f"{5 + rounds // 8}s"} | servers(release, 3)
    [summary] = run_app(project, program, **keys)
    print(release, summary)
    assert int(summary.split()[-2]) > rounds


@pytest.mark.parametrize(
    ("release", "writes"),
    [("built-in", True), ("3.4.14", False), ("3.4.14", True)]
    + [slow(release, True) for release in ["3.5.5", "3.8.4", "3.9.5"]],
)
def test_system_nodes_depend_on_the_release(project, release, writes):
    program = script(READ_SYSTEM_NODES + WRITE_SYSTEM_NODES * writes + READ_SYSTEM_NODES)
    lines = run_app(project, program, **servers(release))
    assert lines == [NO_NODE if release == "3.4.14" else "0"] * 2
    project.zabsim("check", "saved")
    project.zabsim("check", "saved", "--without-log")


@pytest.mark.slow
def test_an_upgrade_adds_the_configuration_node(project):
    program = script(READ_SYSTEM_NODES + "time.sleep(30)" + READ_SYSTEM_NODES)
    keys = servers(
        "3.4.14", 3, upgrade={"zookeeper": jars("3.8.4")},
        configuration={"snapshot.trust.empty": "true"},
    )
    faults = [fault({"upgrade": "servers"}, 5)]
    assert run_app(project, program, duration="40s", fault=faults, **keys) == [NO_NODE, "0"]


def errors_of_mixed_workload(project, class_path, ops):
    """Run the `mixed` workload on one real server, and return the errors in its history."""
    project.variables["PATH"] = str(Path(shutil.which("java")).resolve().parent)
    workload = {"kind": "mixed", "ops": ops, "think": ["1ms", "20ms"]}
    keys = {"servers": 1, "clients": 2, "duration": "3s", "extended_types": False}
    project.scenario(server={"zookeeper": class_path}, workload=[workload], **keys)
    project.zabsim("run", "app.toml", "--out", "saved")
    events = map(json.loads, (project.directory / "saved/history.jsonl").read_text().splitlines())
    return {it["error"] for it in events if "error" in it}


@pytest.mark.parametrize("form", ["{}", "{}/*"])
def test_the_mixed_workload_sends_only_what_the_release_implements(project, form):
    ops = "create multi get_acl set_acl add_auth who_am_i remove_watches multi_read ephemerals"
    errors = errors_of_mixed_workload(project, form.format(jars("3.4.13")), ops.split())
    assert "NoNode" in errors and not errors & {"Unimplemented", "ConnectionLoss"}


def test_a_workload_without_a_supported_request_gets_rejections(project):
    errors = errors_of_mixed_workload(project, jars("3.4.13"), ["who_am_i"])
    assert "Unimplemented" in errors


@pytest.mark.parametrize("count", [1, 3])
def test_unimplemented_requests_among_updates_pass(project, count):
    program = script("""
        CREATE_2, session = 15, Session(server)
        for _ in range(3):
            session.send(CREATE, "/a", "", OPEN_ACL, 0)
            session.send(SET, "/missing", "", -1)
            session.send(CREATE_2, "/b", "", OPEN_ACL, 0)
            for attempt in range(2):
                try:
                    session.wait(), session.read()
                except (EOFError, OSError):
                    time.sleep(0.5)
                session.attach(server)
                if attempt == 0:
                    session.send(CREATE_2, "/b", "", OPEN_ACL, 0)
    """)
    run_app(project, program, **servers("3.4.14", count))
    project.zabsim("check", "saved", "--without-log")


@pytest.mark.parametrize(("release", "error"), [("3.8.4", NO_NODE), ("3.9.5", "-6")])
def test_a_failed_check_outside_a_multi_passes(project, release, error):
    program = script('CHECK = 13\nprint(Session(server).call(CHECK, "/missing", -1))')
    assert run_app(project, program, **servers(release)) == [error]
