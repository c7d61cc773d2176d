"""The checks accept the watch events and the system nodes of every release of ZooKeeper."""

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
