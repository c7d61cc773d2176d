"""By default, a program changes only private copies of the machine's files."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from images import KILL, POWER_LOSS, fault, job, service, snapshot, without_image

#: Each script changes the directory `$D`, which has the files `a` and `sub/b`.
SHELL = {
    "modify": "echo new >> $D/a; echo new > $D/sub/b; chmod 600 $D/a; touch $D/sub",
    "delete": "rm -f $D/a; rm -rf $D/sub; mkdir $D/sub",
    "rename": "mv $D/a $D/c; mv $D/sub /host/sub; mv /host/sub $D/top; mv $D/c /tmp/a",
    "link": "ln -f $D/a hard; echo new >> hard; ln -sfn $D soft; echo new >> soft/sub/b",
    "child": "(cd $D && find . -type f | xargs -n1 truncate -s 1) & wait",
    "reopen": "ln -sf $D/a soft; exec 3< soft; rm soft; echo new >> /dev/fd/3",
    "parent": "cd /usr/bin; echo new >> ../..$D/a; cd $D/sub; echo new >> /proc/self/cwd/b",
}
PYTHON = {
    "map": """
with open(f"{D}/a", "r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
    mapped[:3] = b"new"
    mapped.flush()""",
    "descriptors": """
os.symlink(D, link := f"link{time.time_ns()}")
directory, file = os.open(link, os.O_RDONLY), os.open(f"{link}/a", os.O_RDONLY)
os.remove(link)
os.close(os.open("sub/b", os.O_WRONLY | os.O_TRUNC, dir_fd=directory))
os.fchmod(file, 0o600)""",
    "metadata": """
os.utime(f"{D}/a", (1, 1))
os.truncate(f"{D}/sub/b", 2)
socket.socket(socket.AF_UNIX).bind(os.path.join(os.chdir(D) or "", f"s{time.time_ns()}"))""",
    "database": """
with sqlite3.connect(f"{D}/sub/rows.db") as rows:
    rows.execute("create table if not exists t (n)").execute("insert into t values (1)")""",
}


@pytest.fixture(params=["project", "machine"])
def data(request, project, real_directory):
    """Yield a real directory with the files `a` and `sub/b`, which must not change."""
    directory = project.directory / "data"
    if request.param == "machine":
        directory = real_directory(Path(project.command[0]).parent)
    project.write(directory / "a", "old\n")
    project.write(directory / "sub/b", "nested\n")
    before = snapshot(directory)
    yield directory
    assert snapshot(directory) == before


def shell(script, data, **keys):
    return without_image(job(script.replace("$D", str(data)), **keys))


@pytest.mark.parametrize("name", SHELL | PYTHON)
def test_no_program_changes_a_real_file_under_random_faults(project, data, name):
    if name in SHELL:
        # After a restart, a part of the changes may already exist.
        once = f"({SHELL[name]}) 2>/dev/null"
    else:
        project.write("main.py", f"import mmap, os, socket, sqlite3, time\nD = '{data}'"
                      + PYTHON[name])
        once = "python3 -S {here}/main.py 2>/dev/null"
    assert project.run(shell(f"{once}; echo changed", data)) == ["changed"]
    assert "changed a private copy of" in (project.directory / "saved/run.json").read_text()

    loop = f"for _ in 1 2 3; do sleep 2; {once} || true; done; sleep 999"
    project.scenario(shell(loop, data, kind="service", copies=2), random={"profile": "standard"})
    project.zabsim("run", "app.toml", "--seeds", "1..3")


@pytest.mark.parametrize(
    ("action", "expected"), [(KILL, ["old", "old new"]), (POWER_LOSS, ["old", "old"])]
)
def test_a_power_loss_affects_the_copies(project, data, action, expected):
    program = without_image(service(f"xargs < {data}/a; echo new >> {data}/a"))
    assert project.run(program, fault=[fault(action)]) == expected


def test_a_passing_run_names_and_keeps_what_the_program_wrote(project, data):
    project.scenario(shell("echo new >> $D/a; echo newer > $D/c", data))
    output = project.zabsim("run", "app.toml", "--out", "saved")
    assert set(re.findall(r"changed a private copy of (\S+),", output)) == {f"{data}/a"}
    kept = (project.directory / "saved/hosts/app.changes").rglob("[ac]")
    assert sorted(file.read_text() for file in kept) == ["newer\n", "old\nnew\n"]


def test_a_program_that_changes_nothing_gets_no_warning(project, data):
    project.scenario(shell("cat $D/a; rm -f $D/missing; mkdir -p $D/sub; echo own > a", data))
    assert "private copy" not in project.zabsim("run", "app.toml", "--out", "saved")
    assert not (project.directory / "saved/hosts").exists()


def test_a_lock_on_a_real_file_is_private(project, data):
    program = shell("flock -n $D/a sleep 2; echo locked", data, copies=2)
    assert project.run(program) == ["locked"] * 2
    assert not (project.directory / "saved/hosts").exists()


def test_a_lock_outlasts_the_copying_of_its_file(project, data):
    script = "flock $D/a sh -c 'echo new >> $D/a; flock -n $D/a true || echo held'"
    assert project.run(shell(script, data)) == ["held"]


def test_only_an_explicit_key_writes_through(project):
    project.run(without_image(job("echo new > {here}/result", copy_on_write=False)))
    assert (project.directory / "result").read_text() == "new\n"


@pytest.mark.parametrize(("schema", "exists"), [(1, True), (2, False)])
def test_a_run_of_an_earlier_release_keeps_writing_through(project, schema, exists):
    project.run(without_image(job("touch {here}/result", copy_on_write=not exists)))
    result, saved = project.directory / "result", project.directory / "saved"
    result.unlink(missing_ok=True)
    # Earlier releases did not store the key if it was false.
    report = json.loads((saved / "run.json").read_text())
    report["scenario_toml"] = report["scenario_toml"].replace("copy_on_write = false\n", "")
    (saved / "run.json").write_text(json.dumps(report))
    inputs = (saved / "inputs.jsonl").read_text()
    (saved / "inputs.jsonl").write_text(inputs.replace('"schema":2', f'"schema":{schema}', 1))
    replay = [*project.command, "replay", "saved"]
    done = subprocess.run(replay, cwd=project.directory, capture_output=True, text=True, check=True)
    assert ("can change real files" in done.stderr) == exists
    assert result.exists() == exists


@pytest.mark.parametrize("log", ["audit.log", "{here}/audit.log", "link/audit.log"])
def test_a_full_disk_rejects_lines_of_a_log_but_checks_see_each_once(project, log):
    project.write("main.py", """import os, sys, time
os.symlink(sys.path[0], "link")
log = open(sys.argv[1], "a", buffering=65536)
for second in range(6):
    try:
        print(second, "x" * 3000, file=log, flush=True)
    except OSError:
        print("rejected", flush=True)
    time.sleep(1)
""")
    program = without_image(job(run=["python3", "-S", "{here}/main.py", log], logs=[log]))
    lines = project.run(program, fault=[fault({"disk_full": "app"}, at=2, lasts=2)])
    assert "rejected" in lines
    assert [line[0] for line in lines if line != "rejected"] == list("012345")
    assert not (project.directory / "audit.log").exists()


def test_a_bug_shows_the_source_that_the_program_has_changed(project):
    project.write("main.py", "raise KeyError('original')\n")
    script = "sed -i s/original/edited/ {here}/main.py; exec python3 -S {here}/main.py"
    project.scenario(without_image(job(script)))
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    location = (project.directory / "saved/location.json").read_text()
    assert "KeyError('edited')" in location and "original" not in location
