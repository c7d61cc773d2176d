"""`copy.N` and `upgrade` change the settings of single hosts."""

import pytest
from images import KILL, fault, job, service, without_image

UPGRADE, ROLLBACK = fault({"upgrade": "app"}, 1), fault({"rollback": "app"}, 6)


def test_settings_of_one_copy(project):
    project.image({"data/a": "new"}, "new.tar")
    copy = {2: {"environment": {"B": "3"}, "user": "app"}, 3: {"image": "./new.tar"}}
    script = "echo {name} $A $B $(id -u) $(cat /data/a)"
    lines = project.run(job(script, copies=3, environment={"A": "1", "B": "2"}, copy=copy))
    assert sorted(lines) == ["app-1 1 2 0 old", "app-2 1 3 70 old", "app-3 1 2 0 new"]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize(
    "upgrade",
    [
        {"image": "./new.tar"},
        {"run": service("sleep 1; echo new")["run"]},
        {"files": {"/data/a": "new\n"}},
    ],
    ids=["image", "run", "files"],
)
def test_hosts_change_one_at_a_time(project, upgrade):
    project.image({"data/a": "new\n"}, "new.tar")
    program = service("sleep 1; cat /data/a", copies=2, ready={"line": "."}, upgrade=upgrade)
    assert project.run(program, fault=[UPGRADE, ROLLBACK]) == "old old new new old old".split()
    times = [at for at, _ in project.timed()]
    assert min(times[3] - times[2], times[5] - times[4]) > 0.99
    project.zabsim("replay", "saved")


def test_an_upgrade_without_an_image_outlasts_a_kill(project):
    program = job(
        kind="service",
        run=["/bin/busybox", "sh", "-c", "echo $(cat a) $B; sleep 999"],
        files={"a": "old"},
        upgrade={"files": {"a": "new"}, "environment": {"B": "set"}},
    )
    lines = project.run(without_image(program), fault=[UPGRADE, fault(KILL, 3, 1), ROLLBACK])
    assert lines == ["old", "new set", "new set", "old"]


@pytest.mark.parametrize("volumes", [[], ["/data"], ["shared:/data"]])
def test_a_new_image_keeps_only_volumes(project, volumes):
    config = {} if volumes else {"Volumes": {"/data": {}}}
    project.image(**config)
    project.image({"data/a": "new"}, "new.tar", **config)
    script = "echo r >> /r; echo v >> /data/v; echo $(cat /r /data/?; stat -c %u:%g /data/a)"
    program = service(script, volumes=volumes, upgrade={"image": "./new.tar"})
    assert project.run(program, fault=[UPGRADE]) == ["r old v 70:50", "r old v v 70:50"]


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({}, "no second version"),
        ({"upgrade": {"image": "./missing.tar"}}, "missing.tar"),
        ({"upgrade": {"copies": 2}}, "copies"),
        ({"copy": {2: {}}}, "unknown copy"),
    ],
)
def test_errors(project, keys, message):
    assert message in project.error(service("true", **keys), fault=[UPGRADE])
