"""Each cache must save launches or executions. No result shows a cache that has stopped working.

`test_start_images.py` counts the starts of Python, `test_recovery.py` the control runs of a
campaign's workers, and the tests of `zabsim-images` the unpacking of container images.
"""

import shutil
import subprocess
from pathlib import Path

import pytest
from images import KILL, PYTHON, fault
from opens import count_opens
from raw_scenarios import jars, script

# The launcher reads its options file twice.
OPENS_PER_JVM = 2
JAVA_APP = """
public class App {
    public static void main(String[] arguments) throws Exception { Thread.sleep(999_000); }
}
"""


@pytest.fixture
def options(project):
    """Put Java on the `PATH`, and return a file of JVM options."""
    project.variables["PATH"] = str(Path(shutil.which("java")).resolve().parent)
    return project.write("jvm.options", "-Dcounted=true")


def opens(project, path, seeds):
    """Count the opens of `path` while one process runs the `seeds`."""
    return count_opens(path, lambda: project.hashes("--seeds", seeds, "--jobs", "1"))


def test_real_servers_restart_from_an_image(project, options):
    server = {"zookeeper": jars("3.9.5"), "environment": {"JDK_JAVA_OPTIONS": f"@{options}"}}
    crashes = [fault({"crash": "s1", "unsynced": "kept"}, at, 1) for at in (1, 4)]
    project.scenario(servers=1, clients=1, server=server, fault=crashes, warm_up={"seed": 1})
    cold = project.hashes("--seed", "5")
    assert opens(project, options, "3..5") == 2 * OPENS_PER_JVM, "the warm-up and the image"
    assert project.hashes("--seeds", "3..5", "--jobs", "1")[-1:] == cold


def test_the_class_archive_is_built_once(project, options):
    # A new class path needs a new archive.
    marker = project.directory / "marker.jar"
    subprocess.run(["jar", "cf", marker, options.name], cwd=project.directory, check=True)
    class_path = ":".join(map(str, [marker, *sorted(Path(jars("3.9.5")).glob("*.jar"))]))
    project.scenario(servers=1, clients=1, duration="1s", server={"zookeeper": class_path})
    first, second, third = (opens(project, marker, "1..1") for _ in range(3))
    assert first > second == third
    assert "without a class archive" not in project.zabsim("run", "app.toml")


def test_runs_share_a_rehearsal_and_the_image_of_a_jvm(project):
    source = project.write("classes/App.java", JAVA_APP)
    subprocess.run(["javac", source], check=True)
    run = [shutil.which("java"), "-cp", "{here}/classes", "App"]
    project.scenario({"name": "app", "run": run}, fault=[fault(KILL, 2, 1)])
    loaded = source.with_suffix(".class")
    assert opens(project, loaded, "2..5") == opens(project, loaded, "2..2") > 0


def test_runs_share_the_checkpoint_after_their_warm_up(project):
    counted = project.write("counted", "")
    run = ["/bin/sh", "-c", f": <{counted}; exec /bin/sleep 999"]
    project.scenario({"name": "app", "run": run}, warm_up={"seed": 1})
    assert opens(project, counted, "1..5") == 1


def test_runs_share_a_control_run(project):
    counted = project.write("counted", "")
    program = script(f"Session(server), open('{counted}').close(), time.sleep(999)", kind="service")
    project.scenario(program, servers=1, fault=[fault({"client_move": "app"})])
    assert opens(project, counted, "1..4") == 4 + 1


def test_a_module_is_compiled_once(project):
    project.write("code/module.py", "")
    main = project.write("code/main.py", "import module")
    project.run({"name": "app", "run": [str(PYTHON), "-S", str(main)]})
    [entry] = project.directory.glob("cache/zabsim/*.entry")
    assert opens(project, entry, "1..1") == 1, "compiling again would also write the entry"
