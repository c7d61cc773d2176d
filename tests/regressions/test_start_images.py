"""A start from an image must save work, and must not change what a program sees."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from images import KILL, PYTHON, fault
from opens import count_opens

RESTARTS = [fault(KILL, at, 1) for at in (2, 5)]
JAVA_APP = """
import java.nio.file.*;

public class App {
    static class Later {}

    public static void main(String[] arguments) throws Exception {
        var find = ClassLoader.class.getDeclaredMethod("findLoadedClass", String.class);
        find.setAccessible(true);
        boolean isPreloaded = find.invoke(App.class.getClassLoader(), "App$Later") != null;
        new Later();
        if (System.getenv("RANDOM") != null) System.out.println("random " + Math.random());
        Path file = Files.createFile(Path.of("file" + System.nanoTime()));
        System.out.println("started " + isPreloaded + " " + System.getenv("COUNT") + " "
            + (ProcessHandle.current().pid() == 1) + " " + ProcessHandle.allProcesses().count()
            + " " + Files.getPosixFilePermissions(file).size() + " " + System.in.available() + " "
            + (App.class.getResource("/extra.txt") != null));
        if (arguments.length > 0) System.exit(7);
        Thread.sleep(999_000);
    }
}
"""
JAVA_INSTALLER = """
import java.nio.file.*;

public class Installer {
    public static void main(String[] arguments) throws Exception {
        Files.copy(Path.of(arguments[0]), Path.of(arguments[1]));
        if (arguments.length > 2) System.out.println(Class.forName(arguments[2]));
    }
}
"""


def python_app(project, text, **keys):
    project.write("code/main.py", f"import logging, os, random, threading, time\n{text}\n"
                  "time.sleep(999)\n")
    return {"name": "app", "run": [str(PYTHON), "{here}/code/main.py"], "restart": "1s"} | keys


def assert_same_with_images(project, seeds):
    """Compare the last of `seeds` runs, which has the images of the others, with a cold run."""
    hashes = project.hashes("--seeds", f"1..{seeds}", "--jobs", "1")
    assert project.hashes("--seed", str(seeds)) == hashes[-1:]


@pytest.mark.parametrize("has_copies", [False, True])
def test_runs_share_the_imports_of_python(project, has_copies):
    table = project.write("code/table.txt", "data")
    text = f"import json, selectors, socket\nos.close(os.open('{table}', os.O_RDONLY))"
    program = python_app(project, text + "\ntime.sleep(1); open('/new', 'w').close()" * has_copies)
    project.scenario(program, duration="60s", fault=RESTARTS)
    opens = count_opens(table, lambda: project.hashes("--seeds", "1..10", "--jobs", "1"))
    # The times of the copies differ between runs, so only the restarts of one run share that image.
    assert opens == 5 + 10 * has_copies, "one for each hash seed, instead of three in each run"


@pytest.mark.parametrize(("finalizer", "opens"), [("pass", 5), ("time.monotonic()", 7)])
def test_the_garbage_collector_of_python_3_15_does_not_end_an_image(project, finalizer, opens):
    table = project.write("code/table.txt", "data")
    text = f"""
import asyncio, gc, ssl
class Cycle:
    def __del__(self): {finalizer}
cycle = Cycle()
cycle.itself = cycle
del cycle
gc.collect()
os.close(os.open('{table}', os.O_RDONLY))"""
    program = python_app(project, text)
    project.scenario(program | {"run": [sys.executable, *program["run"][1:]]})
    assert count_opens(table, lambda: project.hashes("--seeds", "1..7", "--jobs", "1")) == opens


@pytest.mark.parametrize("value", [
    "time.time()", "time.monotonic()", "os.urandom(8)", "random.random()",
    "random.Random().random()", "time.sleep(0.1) or random.random()",
    "__import__('datetime').datetime.now()", "open('/proc/uptime').read().strip()",
    "len(os.listdir())", "os.stat('.').st_mtime", "os.path.exists('/tmp/0') + os.path.exists('1')",
])
def test_each_start_of_python_sees_its_own_values(project, value):
    text = f"value = {value}\nprint(value)\nname = len(os.listdir())\n"
    text += "time.sleep(1.2), open(str(name), 'w'), open(f'/tmp/{name}', 'w')"
    assert len(set(project.run(python_app(project, text), fault=RESTARTS))) == 3
    assert_same_with_images(project, 6)


@pytest.mark.parametrize(("text", "expected"), [
    ("random.seed(1); time.sleep(0.1); print(random.randrange(1000))", "137"),
    ("old = random.getstate(); time.sleep(0.1); print(old == random.getstate())", "True"),
    ("old = __import__('copy').copy(random._inst); time.sleep(0.1)\n"
     "print(old.random() == random.random())", "True"),
    ("print(round(logging.makeLogRecord({}).relativeCreated / 100))", "0"),
    ("threading.Event().wait(1); print(round(time.time() - logging._startTime))", "1"),
])
def test_the_standard_library_behaves_as_after_an_ordinary_start(project, text, expected):
    assert project.run(python_app(project, text), fault=RESTARTS) == [expected] * 3


def test_seeds_vary_the_generators_and_the_machine(project):
    text = "print('values', open('/etc/machine-id').read().strip(), random.random(), hash('a'))"
    project.scenario(python_app(project, text))
    reports = project.zabsim("run", "app.toml", "--json", "--seeds", "1..10", "--jobs", "1")
    values = [line.split("prints: values ")[1].split('"')[0] for line in reports.splitlines()]
    assert [len(set(it)) for it in zip(*map(str.split, values), strict=True)] == [10, 10, 5]


def test_a_changed_file_outside_the_host_discards_the_image(project, real_directory):
    counter = real_directory(Path.home()) / "counter"
    counter.write_text("0")
    text = f"count = int(os.read(os.open('{counter}', os.O_RDONLY), 9))\n"
    text += f"open('{counter}', 'w').write(str(count + 1))\nexit()"
    project.scenario(python_app(project, text, kind="job", copy_on_write=False))
    project.hashes("--seeds", "1..12", "--jobs", "1")
    assert counter.read_text() == "12"


@pytest.fixture(scope="module")
def classes(tmp_path_factory):
    directory = tmp_path_factory.mktemp("classes")
    (directory / "App.java").write_text(JAVA_APP)
    (directory / "Installer.java").write_text(JAVA_INSTALLER)
    subprocess.run(["javac", "App.java", "Installer.java"], cwd=directory, check=True)
    return directory


# The last start prints: whether it is preloaded, $COUNT, whether its ID is 1, the number of
# processes, the permissions of a new file, the bytes on stdin, and whether it finds extra.txt.
@pytest.mark.parametrize(("script", "expected"), [
    ("umask 077; exec $java <starts", "true null true 1 2 2 false"),
    ("$java exit | cat; sleep 999", "true null false 3 4 0 false"),
    ("$java exit; test $? = 7; sleep 999", "true null false 2 4 0 false"),
    ("COUNT=$count exec $java", "false 2 true 1 4 0 false"),
    ("exec $java 3<starts", "false null true 1 4 0 false"),
    ("test $count = 1 || { mkdir /extra; touch /extra/extra.txt; }; exec $java",
     "false null true 1 4 0 true"),
])
def test_a_jvm_behind_a_script_is_preloaded_only_if_nothing_differs(
    project, classes, script, expected
):
    shutil.copytree(classes, project.directory / "classes")
    java = f"{shutil.which('java')} -cp {{here}}/classes:/extra App"
    program = {
        "name": "app", "kind": "service", "ready": {"line": "^started"},
        "run": ["/bin/sh", "-c", f"echo >>starts; count=$(wc -l <starts); {script}"], "user": "0",
        "environment": {
            "PATH": "/usr/bin:/bin", "java": java,
            "JDK_JAVA_OPTIONS": "--add-opens=java.base/java.lang=ALL-UNNAMED",
        },
    }
    *_, note, started = project.run(program, warm_up={"seed": 1}, fault=RESTARTS[:1])
    assert "Picked up JDK_JAVA_OPTIONS" in note and started == f"started {expected}"
    if expected.startswith("true"):
        assert_same_with_images(project, 2)


@pytest.mark.parametrize("wrapper", [[], ["/bin/sh", "-c", 'exec "$@"', "-"]])
def test_a_preloaded_jvm_keeps_its_health_check(project, classes, wrapper):
    shutil.copytree(classes, project.directory / "classes")
    java = [shutil.which("java"), "--add-opens=java.base/java.lang=ALL-UNNAMED"]
    run = [*wrapper, *java, "-cp", "{here}/classes", "App"]
    program = {"name": "app", "kind": "service", "run": run, "ready": {"run": ["/bin/sleep", "1"]}}
    lines = project.run(program, warm_up={"seed": 1}, fault=[fault({"restart": "app"})])
    assert [line.split()[1] for line in lines] == ["false", "true"]
    assert_same_with_images(project, 2)


def test_a_health_check_gets_a_standby_after_its_first_success(project, classes):
    shutil.copytree(classes, project.directory / "classes")
    java = "java --add-opens=java.base/java.lang=ALL-UNNAMED -cp {here}/classes App exit"
    check = ["/bin/sh", "-c", f"{java} >>checks; test $? = 7"]
    ready = {"run": check, "every": "7s", "retries": 1}
    program = {
        "name": "app", "kind": "service", "ready": ready,
        "run": ["/bin/sh", "-c", "sleep 30; cat checks; sleep 999"], "environment": {"RANDOM": "1"},
    }
    lines = [line.split() for line in project.run(program, warm_up={"seed": 1})]
    assert [it[1] for it in lines if it[0] == "started"] == ["false"] + ["true"] * 4
    assert len({it[1] for it in lines if it[0] == "random"}) == 5
    assert_same_with_images(project, 2)


def test_a_repeated_command_gets_a_fork_of_its_standby(project, classes):
    shutil.copytree(classes, project.directory / "classes")
    java = "java --add-opens=java.base/java.lang=ALL-UNNAMED -cp {here}/classes App exit"
    script = f"for _ in 1 2; do {java} & {java} & wait; done"
    run = ["/bin/sh", "-c", script]
    project.scenario({"name": "app", "run": run, "environment": {"RANDOM": "1"}})
    report = project.zabsim("run", "app.toml", "--json", "--seed", "2")
    starts = re.findall(r"prints: started (\w+)", report)
    numbers = re.findall(r"prints: random ([\d.]+)", report)
    assert starts.count("true") == 2, "one of each concurrent pair"
    assert len(set(numbers)) == 4
    assert_same_with_images(project, 3)


@pytest.mark.parametrize("has_script", [False, True])
def test_a_jvm_without_a_warm_up_is_preloaded_and_keeps_its_random_numbers(
    project, classes, has_script
):
    shutil.copytree(classes, project.directory / "classes")
    run = ["java", "--add-opens=java.base/java.lang=ALL-UNNAMED", "-cp", "{here}/classes", "App"]
    if has_script:
        project.write("start", '#!/bin/sh\nexec java "$@"\n').chmod(0o755)
        run[0] = "{here}/start"
    project.scenario({"name": "app", "run": run, "environment": {"RANDOM": "1"}},
                     fault=RESTARTS[:1])
    reports = project.zabsim("run", "app.toml", "--json", "--seeds", "1..4", "--jobs", "1")
    pattern = re.compile(r"prints: random ([\d.]+).*?prints: started (\w+)")
    starts = [pattern.findall(it) for it in reports.splitlines()]
    assert [[it[1] for it in run] for run in starts] == [
        [preloaded] * 2 for preloaded in ("false", "true", "true", "true")
    ]
    assert len({it[0] for run in starts for it in run}) == 8
    assert project.hashes("--seed", "4") == [json.loads(reports.splitlines()[-1])["trace_hash"]]


def test_a_jvm_can_install_a_part_of_its_class_path(project, classes):
    project.write("classes/Installer.class", "").write_bytes(
        (classes / "Installer.class").read_bytes())
    subprocess.run(["jar", "cf", project.directory / "a.jar", "App.class"], cwd=classes, check=True)
    run = ["java", "-cp", "{here}/classes:/b.jar", "Installer", "{here}/a.jar", "/b.jar", "App"]
    project.scenario({"name": "app", "run": run, "user": "0"})
    project.zabsim("run", "app.toml", "--seed", "3")


@pytest.mark.parametrize("is_linked", [False, True])
def test_a_rehearsal_changes_no_file_outside_its_hosts(project, classes, real_directory, is_linked):
    copy = real_directory(Path.home()) / "copy"
    shutil.copytree(classes, project.directory / "classes")
    run = ["java", "-cp", "{here}/classes", "Installer", "{here}/classes/App.java", str(copy)]
    if is_linked:
        run = ["sh", "-c", f'ln -s {copy.parent} link; exec "$@"', "sh", *run[:-1], "link/copy"]
    project.scenario({"name": "app", "run": run, "copy_on_write": False})
    project.zabsim("run", "app.toml", "--seed", "3")
    assert copy.read_text() == JAVA_APP
