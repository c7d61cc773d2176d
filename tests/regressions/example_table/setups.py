"""Builds and installs what scenarios run. A row's setup is a key of SETUPS, then its arguments."""

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from tasklib.paths import ROOT, TARGET

from .runner import require

# Scenario files name this directory, so CARGO_TARGET_DIR does not move it.
BUILT = ROOT / "target/examples"
APPLICATIONS = ROOT / "target/applications"
DATABASES = TARGET / "databases"
RACES = TARGET / "races"


def execute(*command: str | Path, **variables: str) -> None:
    """Run a build step in the repository's root, and show its output only if it fails."""
    done = subprocess.run(command, cwd=ROOT, env=os.environ | variables, capture_output=True,
                          text=True, errors="replace")
    require(not done.returncode,
            f"`{shlex.join(map(str, command))}` failed:\n{done.stdout}{done.stderr}")


def build_rust(package: str, out: Path, option: str) -> None:
    # The variable replaces this repository's compiler flags. tests/clients/run uses the same
    # value, because it builds nearly the same crates.
    execute("cargo", "build", "--quiet", "--examples", f"--manifest-path={package}/Cargo.toml",
            f"--target-dir={out}", option, CARGO_ENCODED_RUSTFLAGS="--cap-lints=warn")


def build_go(module: str, out: str, *arguments: str) -> None:
    execute("go", "-C", module, "build", "-buildvcs=false", "-o", out, *arguments, CGO_ENABLED="0")


def compile_java(source: str | Path, classes: Path, *options: str) -> None:
    execute("javac", "--release", "17", "-proc:none", "-d", classes, *options, source)


def virtual_environment(directory: Path, package: str) -> None:
    if not directory.exists():
        execute(sys.executable, "-m", "venv", "--without-pip", directory)
    execute(sys.executable, "-m", "pip", "--python", directory, "install", "--quiet", package)


def install_package(directory: Path, name: str, version: str) -> None:
    if not (directory / f"{name}-{version}.dist-info").exists():
        execute(sys.executable, "-m", "pip", "install", "--upgrade", f"--target={directory}",
                f"{name}=={version}")


def copy_jars(pom: str | Path, jars: Path, *properties: str) -> None:
    execute("mvn", "--batch-mode", "--quiet", "--file", pom, "dependency:copy-dependencies",
            f"-DoutputDirectory={jars}", *properties)


def fetch_jars(pom: str | Path, jars: Path, *properties: str) -> None:
    """Copy the dependencies of `pom` into the directory `jars`, unless it already exists."""
    if not jars.exists():
        incomplete = jars.with_name(f"{jars.name}.partial")
        copy_jars(pom, incomplete, *properties)
        incomplete.rename(jars)


def build_jar(name: str, sources: str) -> None:
    execute("examples/jar", BUILT / name, *sorted((ROOT / sources).glob("*.java")))


def discovery() -> None:
    jars = ("curator-client curator-framework curator-recipes curator-x-discovery guava "
            "jackson-annotations jackson-core jackson-databind zookeeper zookeeper-jute "
            "slf4j-api slf4j-nop")
    path = "".join(f"/usr/share/java/{jar}.jar:" for jar in jars.split()) + f"{BUILT}/discovery"
    execute("javac", "-cp", path, "-d", BUILT / "discovery", "examples/clusters/Discovery.java")
    (BUILT / "discovery.args").write_text(
        f'-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -cp "{path}" Discovery\n')


def etcd() -> None:
    if not (BUILT / "etcd/etcdctl").exists():
        prepare("install etcd")


def sdk() -> None:
    sources, out = "examples/properties/sdk", BUILT / "properties"
    virtual_environment(out / "python", "antithesis==0.4.0")
    build_rust(sources, out / "rust", "--locked")
    copy_jars(f"{sources}/pom.xml", out / "java")
    execute("javac", "-Xlint:all", "-Werror", "-cp", f"{out}/java/*", "-d", out / "java",
            f"{sources}/Lease.java")


def applications(twin: str) -> None:
    build_go("tests/applications", f"{APPLICATIONS}/{twin}/application", "-trimpath",
             f"-ldflags=-X=main.twin={twin}", ".")


def recovery_java(part: str) -> None:
    build_jar(f"recovery/{part}.jar", f"tests/recovery/{part}")


def recovery_c(part: str, name: str) -> None:
    (BUILT / "recovery").mkdir(parents=True, exist_ok=True)
    execute("cc", "-O1", "-g", "-Wall", "-Wextra", "-Werror", "-DTHREADED", "-pthread",
            "-o", BUILT / "recovery" / name, f"tests/recovery/{part}/{name}.c", "-lzookeeper_mt")


def causes() -> None:
    build_go("tests/causes", f"{BUILT}/causes/", "-trimpath", "./...")
    for part in ("logged-tuning", "logged-held-out"):
        build_jar(f"causes/{part}.jar", f"tests/causes/{part}")
        for source in sorted(ROOT.glob(f"tests/causes/{part}/*.c")):
            execute("cc", "-O1", "-g", "-Wall", "-Wextra", "-Werror", "-DTHREADED", "-pthread",
                    "-o", BUILT / "causes" / source.stem, source, "-lzookeeper_mt")


def classic_races(language: str) -> None:
    sources, out = ROOT / "tests/races/classic", RACES / "classic" / language
    out.mkdir(parents=True, exist_ok=True)
    match language:
        case "c":
            execute("cc", "-O1", "-g", "-pthread", "-o", out / "races", sources / "races.c")
        case "go":
            execute("go", "build", "-o", out / "races", sources / "races.go")
        case "rust":
            execute("rustc", "-O", "-o", out / "races", sources / "races.rs")
        case "java":
            compile_java(sources / "Races.java", out)
        case "python":
            shutil.copy(sources / "races.py", out)


def public_race(name: str, version: str) -> None:
    """Fetch a release, and compile the race's workload against it."""
    project, number = name.split("-")
    pom = {"curator": "tests/races/public/pom.xml", "zookeeper": "tests/servers/pom.xml"}[project]
    [source] = (ROOT / "tests/races/public").glob(f"*r{number}.java")
    out = RACES / "public" / name / version
    fetch_jars(pom, out / "jars", f"-D{project}.version={version}")
    compile_java(source, out / "classes", "-cp", f"{out}/jars/*")


SETUPS: dict[str, Callable[..., None]] = {
    "rust": partial(build_rust, "examples/rust", BUILT / "rust", "--release"),
    "python": partial(virtual_environment, BUILT / "python", "kazoo==2.11.0"),
    "java": partial(build_jar, "java.jar", "examples/java"),
    "go": partial(build_go, "examples/go", f"{BUILT}/go/", "./..."),
    "recipes": partial(build_jar, "recipes.jar", "tests/clients/recipes"),
    "app": partial(build_go, "examples/properties/app", f"{BUILT}/properties/app", "."),
    "lmdb": partial(install_package, DATABASES / "python", "lmdb", "1.7.5"),
    "install": partial(execute, "examples/install"),
    "zookeeper": partial(execute, "tests/servers/fetch"),
    "discovery": discovery,
    "etcd": etcd,
    "sdk": sdk,
    "applications": applications,
    "recovery-go": partial(build_go, "tests/recovery", f"{BUILT}/recovery/", "-trimpath", "./..."),
    "causes": causes,
    "recovery-java": recovery_java,
    "recovery-c": recovery_c,
    "classic-races": classic_races,
    "public-race": public_race,
}


@cache
def prepare(setup: str) -> None:
    """Run a setup, unless it has already succeeded in this process."""
    name, *arguments = setup.split()
    SETUPS[name](*arguments)
