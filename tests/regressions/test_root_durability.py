"""What kills, power losses, wipes and checkpoints leave of the changes to copy-on-write files."""

from pathlib import Path

import pytest
from images import KILL, POWER_LOSS, fault, job, service, snapshot, without_image

STATE = "echo $(grep -rH . * | busybox sort)"
ORIGINAL = "a:old sub/b:nested"
CHANGES = {
    "echo new >> a": "a:new a:old sub/b:nested",
    "echo new > a": "a:new sub/b:nested",
    "echo new > c; mv c a": "a:new sub/b:nested",
    "rm a": "sub/b:nested",
    "rm -r sub": "a:old",
    "mv a sub/b": "sub/b:old",
    "mv a c; echo new >> c": "c:new c:old sub/b:nested",
    "mv sub top": "a:old top/b:nested",
    "mkdir d; echo new > d/c": "a:old d/c:new sub/b:nested",
    "ln a c": "a:old c:old sub/b:nested",
}


@pytest.fixture(params=["root", "volume", "bind", "project", "machine", "tmp"])
def app(request, project, real_directory):
    """Yield a function that returns a service, which runs a script in a copy-on-write directory."""
    parent = Path(project.command[0]).parent if request.param == "machine" else "/tmp"
    data = project.directory / "data" if request.param == "project" else real_directory(parent)
    project.write(data / "a", "old\n")
    project.write(data / "sub/b", "nested\n")
    before = snapshot(data)
    in_image = {
        "root": {},
        "volume": {"volumes": ["/data"]},
        "bind": {"files": {"/data": {"copy": str(data)}}},
    }

    def create(script, **keys):
        if request.param in in_image:
            return service(f"cd /data; {script}", **in_image[request.param], **keys)
        return without_image(service(f"cd {data}; {script}", **keys))

    yield create
    assert snapshot(data) == before


def states(project, state, change, action, app):
    """Return the output of `state` before a change, and after the fault that follows it."""
    script = f"{state}; sleep 1; ({change}) 2>/dev/null || true"
    return project.run(app(script), fault=[fault(action)])


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize(
    ("action", "sync", "survives"),
    [(KILL, "", True), (POWER_LOSS, "sync", True), (POWER_LOSS, "", False)],
    ids=["kill", "synced", "unsynced"],
)
def test_changes(project, app, change, action, sync, survives):
    lines = states(project, STATE, f"{change}; {sync}", action, app)
    assert lines == [ORIGINAL, CHANGES[change] if survives else ORIGINAL]


def test_fsync_suffices_for_an_original_file(project, app):
    lines = states(project, "cat sub/b", "echo new > sub/b; sync sub/b", POWER_LOSS, app)
    assert lines == ["nested", "new"]


def test_a_wipe_restores_the_original_files(project, app):
    change = "echo new > a; mv sub top; sync"
    assert states(project, STATE, change, {"wipe": "app"}, app) == [ORIGINAL] * 2


@pytest.mark.parametrize("app", ["root", "volume"], indirect=True)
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
def test_owners(project, app, action, change, owners):
    lines = states(project, "stat -c %u:%g . a sub/b | xargs", change, action, app)
    assert lines == ["70:71 70:50 0:0", owners]


@pytest.mark.slow
def test_checkpoints_do_not_change_runs(project, app):
    script = """exec 3<a 4>>log; mv sub top || true; chown 5:6 log || true; echo ready
        for it in 1 2 3; do sleep 1; echo $it$RANDOM >> a; cat <&3 >&4; ls -lniR; cat log; done"""
    project.scenario(
        app(script, copies=2, ready={"line": "^ready"}),
        warm_up={"seed": 1},
        fault=[fault({"crash": "app-1"}), fault({"wipe": "app-2"})],
    )
    cold = [project.hashes("--seed", str(seed))[0] for seed in range(1, 7)]
    assert project.hashes("--seeds", "1..6") == cold


@pytest.mark.parametrize("file_system", ["ext4", "xfs", "posix"])
def test_a_power_loss_keeps_original_and_synced_data(project, app, file_system):
    script = """if test -e /host/ran; then grep -q old a; grep -q new sub/b; exec sleep 99; fi
        mkdir -p /host; touch /host/ran; sync
        echo new > sub/c; sync sub/c; mv sub/c sub/b; sync sub; busybox seq 3000 >> a"""
    project.scenario(app(script, file_system=file_system), fault=[fault({"crash": "app"})])
    assert len(project.hashes("--seeds", "1..4")) == 4


@pytest.mark.parametrize(("action", "lasts"), [("disk_full", 2), ("fsync_error", None)])
def test_disk_errors(project, app, action, lasts):
    script = "sleep 3; (busybox seq 3000 >> a && sync a) 2>/dev/null || echo failed"
    assert project.run(app(script), fault=[fault({action: "app"}, lasts=lasts)]) == ["failed"]


def test_bit_rot_damages_a_copy(project, app):
    script = "test -e c || { echo new >> a; touch c; sync; }; busybox md5sum a"
    faults = [fault({"bit_rot": "app", "file": "a"}, at=1), fault(KILL)]
    first, *_, last = project.run(app(script), fault=faults)
    assert first != last


@pytest.mark.parametrize(("sync", "expected"), [("", "old"), ("sync /a", "old new")])
def test_a_single_bound_file(project, sync, expected):
    files = {"/a": {"copy": str(project.write("a", "old\n"))}}
    program = service(f"xargs </a; echo new >> /a; {sync}", files=files)
    assert project.run(program, fault=[fault(POWER_LOSS)]) == ["old", expected]


def test_python_leaves_no_bytecode_that_a_power_loss_could_tear(project):
    project.write("module.py", "print('imported')")
    script = "cd {here}; touch log; python3 -Sc 'import module'; find . -name 'module*.pyc'"
    assert project.run(without_image(service(script))) == ["imported"]


def test_python_can_compile_explicitly(project):
    project.write("module.py", "")
    project.run(without_image(job("python3 -Sm py_compile {here}/module.py")))
