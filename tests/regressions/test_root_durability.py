"""What kills, power losses, wipes and checkpoints leave of the changes to an image."""

import pytest
from images import KILL, POWER_LOSS, fault, service

STATE = "echo $(grep -r . /data | busybox sort)"
ORIGINAL = "/data/a:old /data/sub/b:nested"
CHANGES = {
    "echo new >> a": "/data/a:new /data/a:old /data/sub/b:nested",
    "echo new > a": "/data/a:new /data/sub/b:nested",
    "echo new > c; mv c a": "/data/a:new /data/sub/b:nested",
    "rm a": "/data/sub/b:nested",
    "rm -r sub": "/data/a:old",
    "mv a sub/b": "/data/sub/b:old",
    "mv a c; echo new >> c": "/data/c:new /data/c:old /data/sub/b:nested",
    "mv sub top": "/data/a:old /data/top/b:nested",
    "ln a c": "/data/a:old /data/c:old /data/sub/b:nested",
}
pytestmark = pytest.mark.parametrize("volumes", [[], ["/data"]], ids=["root", "volume"])


def states(project, state, change, action, volumes):
    """Return the output of `state` before a change, and after the fault that follows it."""
    script = f"cd /data; {state}; sleep 1; ({change}) 2>/dev/null || true"
    return project.run(service(script, volumes=volumes), fault=[fault(action)])


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize(
    ("action", "sync", "survives"),
    [(KILL, "", True), (POWER_LOSS, "sync", True), (POWER_LOSS, "", False)],
    ids=["kill", "synced", "unsynced"],
)
def test_changes(project, volumes, change, action, sync, survives):
    lines = states(project, STATE, f"{change}; {sync}", action, volumes)
    assert lines == [ORIGINAL, CHANGES[change] if survives else ORIGINAL]


def test_fsync_suffices_for_a_file_of_the_image(project, volumes):
    lines = states(project, "cat sub/b", "echo new > sub/b; sync sub/b", POWER_LOSS, volumes)
    assert lines == ["nested", "new"]


def test_a_wipe_restores_the_image(project, volumes):
    change = "echo new > a; mv sub top; sync"
    assert states(project, STATE, change, {"wipe": "app"}, volumes) == [ORIGINAL] * 2


@pytest.mark.parametrize("action", [KILL, POWER_LOSS], ids=["kill", "power-loss"])
@pytest.mark.parametrize(
    ("change", "owners"),
    [
        ("echo new >> a; touch c", "70:71 70:50 0:0"),
        ("mv a c; mv c a", "70:71 70:50 0:0"),
        ("chown -R 5:6 .; sync; echo new >> a; touch c", "5:6 5:6 5:6"),
        ("chown :9 a; chown 65532:60000 sub/b; sync", "70:71 70:9 65532:60000"),
    ],
)
def test_owners(project, volumes, action, change, owners):
    lines = states(project, "stat -c %u:%g . a sub/b | xargs", change, action, volumes)
    assert lines == ["70:71 70:50 0:0", owners]


def test_checkpoints_do_not_change_runs(project, volumes):
    script = """cd /data; exec 3<a 4>>log; mv sub top || true; chown 5:6 log; echo ready
        for it in 1 2 3; do sleep 1; echo $RANDOM >> a; cat <&3 >&4; ls -lniR; cat log; done"""
    project.scenario(
        service(script, volumes=volumes, copies=2, ready={"line": "^ready"}),
        warm_up={"seed": 1},
        fault=[fault({"crash": "app-1"}), fault({"wipe": "app-2"})],
    )
    cold = [project.hashes("--seed", str(seed))[0] for seed in range(1, 7)]
    assert project.hashes("--seeds", "1..6") == cold
