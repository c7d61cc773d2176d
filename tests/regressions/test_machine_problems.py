"""A problem of the real machine gives a run no verdict, and a damaged cache is repaired."""

import os
import shutil
import signal
from pathlib import Path

import pytest
from images import PYTHON, job, without_image
from machine import children, private_disk, send, start, wait_for

STOPPED = "a problem of this machine stopped"
FILL = "head -c 9000000 /dev/zero >data"
MAP = """import mmap
file = open('data', 'w+b'); file.truncate(9 << 20)
mmap.mmap(file.fileno(), 0).write(bytes(9 << 20))"""
LOAD = """import ctypes, shutil
ctypes.CDLL(shutil.copy('/lib/x86_64-linux-gnu/libm.so.6', '/tmp'))"""


@pytest.mark.parametrize(("options", "program", "cause"), [
    ("size=4m", job(FILL), "full"),
    ("size=4m", job(f"{FILL} || rm data"), "full"),
    ("size=4m", job(run=[str(PYTHON), "-Sc", MAP]), "full"),
    ("size=1m", job("true", files={"big": {"copy": "{here}/app.tar"}}), "full"),
    ("nr_inodes=30", job("touch $(seq 50)"), "full"),
    ("noexec", job("cp /bin/true .; ./true"), "noexec"),
    ("noexec", job("cp /bin/true .; test -x true"), "noexec"),
    ("noexec", job(run=[str(PYTHON), "-Sc", LOAD]), "noexec"),
])
def test_an_unusable_tmpdir_is_named(project, options, program, cause):
    project.scenario(without_image(program))
    with private_disk(project, "tmp", options):
        text = project.zabsim("run", "app.toml", code=6)
    assert all(it in text for it in [STOPPED, cause, "TMPDIR"]), text


def test_a_scenario_cannot_expect_a_problem_of_the_machine(project):
    project.scenario(without_image(job(FILL)), expect={"verdict": "crashed"})
    with private_disk(project, "tmp", "size=4m"):
        project.zabsim("run", "app.toml", code=6)


def test_a_disturbed_run_is_neither_compared_nor_saved(project):
    project.run(without_image(job(FILL)))
    with private_disk(project, "tmp", "size=4m"):
        assert STOPPED in project.zabsim("replay", "saved", code=2)
        assert STOPPED in project.zabsim("run", "app.toml", "--out", "other", code=2)
    assert not (project.directory / "other").exists()


def test_errors_that_any_machine_gives_reach_the_program(project):
    project.scenario(without_image(job("touch plain; ! ./plain && ! echo >/dev/full")))
    with private_disk(project, "tmp", "noexec"):
        project.zabsim("run", "app.toml")


@pytest.mark.parametrize(("options", "code", "cause"), [
    ("noexec", 6, "XDG_CACHE_HOME"),
    ("size=64k", 2, "No space left"),
])
def test_an_unusable_image_cache_is_named(project, options, code, cause):
    with private_disk(project, "cache", options):
        assert cause in project.error(job("true"), code=code)


@pytest.mark.parametrize(("index", "number"), [(0, signal.SIGKILL), (1, signal.SIGTERM)])
def test_a_process_that_is_killed_from_outside_has_not_crashed(project, index, number):
    script = "import os, time\nos.fork()\nwhile True: time.sleep(0.001)"
    project.scenario(without_image(job(run=[str(PYTHON), "-Sc", script])), duration="1h")
    run = start(project, "run", "app.toml")

    def program():
        pids = children(run.pid)
        return len(pids) == 2 and os.getpgid(pids[1]) == pids[0] and pids

    send([wait_for(run, program)[index]], number)
    text = run.communicate(timeout=120)[0]
    assert run.returncode == 6
    assert STOPPED in text
    assert f"signal {number.value}" in text


def overwrite(file):
    """Zero the second half of a file, and keep its size and times."""
    before = file.stat()
    file.chmod(before.st_mode | 0o200)
    os.truncate(file, before.st_size // 2)
    os.truncate(file, before.st_size)
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


@pytest.mark.parametrize(("name", "damage"), [
    ("root/data/a", overwrite),
    ("root/data/a", Path.unlink),
    ("root/data/extra", Path.touch),
    ("root/bin/busybox", lambda it: it.chmod(0o644)),
    ("root/bin", shutil.rmtree),
    ("owners", lambda it: it.write_text("")),
])
def test_a_damaged_image_is_unpacked_again(project, name, damage):
    program = job("cat /data/a; stat -c '%n %u' /data/*")
    expected = project.run(program)
    [root] = project.directory.glob("cache/zabsim/images/*/root")
    damage(root.parent / name)
    assert project.run(program) == expected


def test_damaged_bytecode_is_compiled_again(project):
    project.write("library.py", "print('loaded')")
    project.write("main.py", "import library")
    project.scenario(without_image(job(run=[str(PYTHON), "-S", "{here}/main.py"])))
    expected = project.hashes()
    entries = list(project.directory.glob("cache/zabsim/*.entry"))
    assert entries
    for entry in entries:
        overwrite(entry)
    assert project.hashes() == expected


@pytest.mark.slow
def test_a_damaged_class_archive_is_built_again(project):
    (project.directory / "tmp").mkdir()
    project.command[:0] = ["/usr/bin/env", "PATH=/usr/bin:/bin", f"TMPDIR={project.directory}/tmp"]
    project.write("app.toml", 'name = "app"\nservers = 1\nduration = "1s"\n')
    expected = project.hashes("--zookeeper", "/usr/share/java")
    [archive] = project.directory.glob("tmp/*/*.jsa")
    overwrite(archive)
    assert project.hashes("--zookeeper", "/usr/share/java") == expected
