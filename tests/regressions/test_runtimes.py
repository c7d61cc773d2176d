"""The defaults and caches that speed up Java and Python must not change what programs see."""

import json
import os
import py_compile
import shutil
import subprocess

import pytest

APP = """
import java.lang.management.ManagementFactory;
import java.nio.file.*;

public class App {
    static final long LOADED = System.currentTimeMillis();

    static class FirstStart {
        static { System.out.println("initialized"); }
    }

    public static void agentmain(String options) {}

    public static void main(String[] arguments) throws Exception {
        var jvm = ManagementFactory.getRuntimeMXBean();
        System.out.println("options " + jvm.getInputArguments());
        var find = ClassLoader.class.getDeclaredMethod("findLoadedClass", String.class);
        find.setAccessible(true);
        var found = find.invoke(App.class.getClassLoader(), "App$FirstStart");
        System.out.println("preloaded " + (found != null));
        Path file = Path.of("starts");
        Files.writeString(file, "x", StandardOpenOption.CREATE, StandardOpenOption.APPEND,
            StandardOpenOption.SYNC);
        if (Files.size(file) == 1) new FirstStart();
        System.out.println("age " + Math.max(jvm.getUptime(), LOADED - jvm.getStartTime()) / 1000);
        System.out.println("unique " + java.util.List.of(LOADED, Files.size(file), Math.random(),
            java.util.UUID.randomUUID(),
            java.util.concurrent.ThreadLocalRandom.current().nextLong(),
            java.net.InetAddress.getLocalHost()));
        Thread.sleep(999_000);
    }
}
"""
RESTARTS = "ready = { line = '^unique' }\n[warm_up]\nseed = 1\n" + "".join(
    f"[[fault]]\nat = '{at}s'\ndo = {{ new_address = 'app' }}\nfor = '1s'\n" for at in (2, 5)
)


def run(directory, command, keys="", *arguments):
    """Return the report of the last seed."""
    (directory / "app.toml").write_text(
        "name = 'app'\nservers = 0\nduration = '99s'\n"
        f"[[program]]\nname = 'app'\nrun = {json.dumps(command)}\n{keys}"
    )
    done = subprocess.run(
        [os.environ["ZABSIM"], "run", "app.toml", "--json", *arguments], cwd=directory, text=True,
        env=os.environ | {"XDG_CACHE_HOME": str(directory / "cache")}, stdout=subprocess.PIPE,
    )
    return json.loads(done.stdout.splitlines()[-1])


def printed(report, start=""):
    lines = [entry["what"] for entry in report["timeline"]]
    return [line.partition(f": {start}")[2] for line in lines if f"prints: {start}" in line]


@pytest.fixture(scope="module")
def java(tmp_path_factory):
    directory = tmp_path_factory.mktemp("java")
    (directory / "App.java").write_text(APP)
    subprocess.run(["javac", "App.java"], cwd=directory, check=True)
    (directory / "manifest").write_text("Main-Class: App\nLauncher-Agent-Class: App\n")
    subprocess.run("jar cfm app.jar manifest *.class", shell=True, cwd=directory, check=True)

    def run_app(options, *rest):
        command = ["java", "--add-opens=java.base/java.lang=ALL-UNNAMED", "-cp", "{here}"]
        return run(directory, [*command, *options, "App"], *rest)

    return run_app


@pytest.mark.parametrize("options, preloaded", [
    ([], "true"), (["-cp", "conf:{here}"], "false"), (["-jar", "{here}/app.jar"], "false"),
])
def test_a_restarted_jvm_sees_nothing_of_its_image(java, options, preloaded):
    report = java(options, RESTARTS, "--seeds=1..2")
    assert printed(report, "preloaded ") == ["false", preloaded, preloaded]
    assert len(printed(report, "initialized")) == 1
    assert printed(report, "age ") == ["0"] * 3
    for values in zip(*(line.split(",") for line in printed(report, "unique")), strict=True):
        assert len(set(values)) == 3, values
    assert report["trace_hash"] == java(options, RESTARTS, "--seed=2")["trace_hash"]


@pytest.mark.parametrize("options, keys, has_default", [
    ([], "", True),
    (["-XX:-TieredCompilation"], "", False),
    (["@options"], "files.options = '-XX:TieredStopAtLevel=4'", False),
    ([], "environment.JAVA_TOOL_OPTIONS = '-XX:TieredStopAtLevel=4'", False),
])
def test_explicit_jvm_options_replace_the_defaults(java, options, keys, has_default):
    [found] = printed(java(options, keys), "options")
    assert ("TieredStopAtLevel=1" in found) == has_default
    assert "Verif" not in found and "GC" not in found


@pytest.fixture
def python(tmp_path):
    (tmp_path / "module.py").write_text("print('one')\n")
    (tmp_path / "main.py").write_text(
        "import sys\n"
        "sys.addaudithook(lambda event, _: event == 'compile' and print('compiled'))\n"
        "import module\n"
    )
    return lambda: run(tmp_path, ["/usr/bin/python3", "-S", "{here}/main.py"])


def test_a_run_does_not_depend_on_the_state_of_the_cache(python, tmp_path):
    cold, cache = python(), tmp_path / "cache/zabsim"
    assert printed(cold) == ["one"]
    assert cache.stat().st_mode & 0o077 == 0 and not (tmp_path / "__pycache__").exists()
    assert python()["trace_hash"] == cold["trace_hash"]
    [entry] = cache.iterdir()
    entry.write_bytes(entry.read_bytes().replace(b"one", b"bad"))
    assert python()["trace_hash"] == cold["trace_hash"]
    cache.chmod(0o777)
    refused = python()
    assert refused["trace_hash"] == cold["trace_hash"]
    assert "other users can write to it" in str(refused)


THREADS = """
import module, os, threading

def work():
    for _ in range(200):
        os.stat("/usr")

threads = [threading.Thread(target=work) for _ in range(2)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
"""


@pytest.mark.parametrize("seed", ["3", "7"])
def test_saved_bytecode_keeps_the_preemptions_of_a_replay(project, seed):
    project.write("main.py", THREADS)
    module = project.write("module.py", "import json\n")
    subprocess.run(["/usr/bin/python3", "-m", "py_compile", module], check=True)
    program = {"name": "app", "run": ["/usr/bin/python3", "{here}/main.py"], "kind": "job"}
    project.scenario(program, random={"profile": "standard"})
    project.zabsim("run", "app.toml", "--seed", seed, "--out", "saved")
    assert (project.directory / "saved/bytecode.bin").exists()
    assert project.zabsim("replay", "saved").startswith("same")
    shutil.rmtree(project.directory / "__pycache__")
    assert project.zabsim("replay", "saved").startswith("same")


def test_a_changed_module_is_compiled_again(python, tmp_path):
    module = tmp_path / "module.py"
    python()
    py_compile.compile(module)
    module.write_text("print('three', (lambda: 0).__code__.co_filename)\n")
    assert printed(python()) == [f"three {module}"]
    module.write_text("print(")
    assert "SyntaxError" in python()["violation"]["message"]


def test_an_import_hook_still_compiles_its_modules(python, tmp_path):
    (tmp_path / "main.py").write_text(
        "from importlib.machinery import SourceFileLoader as Loader\n"
        "Loader.source_to_code = lambda *_: compile('print(2)', '', 'exec')\n"
        "import module\n"
    )
    assert printed(python()) == ["2"]


def test_a_warning_of_the_compiler_can_still_be_an_error(tmp_path):
    (tmp_path / "module.py").write_text(r"'\d'")
    command = ["/usr/bin/python3", "-Werror", "-c", "import module"]
    assert run(tmp_path, command, "environment.PYTHONPATH = '{here}'")["verdict"] == "crashed"


def test_the_cache_is_bounded(python, tmp_path):
    old = tmp_path / f"cache/zabsim/{0:032x}.entry"
    old.parent.mkdir(0o700, parents=True)
    old.touch()
    os.truncate(old, 1 << 30)
    foreign = old.with_name("diary.entry")
    foreign.touch()
    os.truncate(foreign, 1 << 30)
    python()
    assert not old.exists() and foreign.exists()
