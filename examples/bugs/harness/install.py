"""Installs a release and builds its workload. The project's manifest selects the installer."""

import fcntl
import os
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .catalog import ROOT, CheckError, Release

INSTALLED = ROOT / "target/examples/bugs"
COPY_DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"


def execute(*command: str | Path, cwd: str | Path = ROOT) -> None:
    subprocess.run(command, cwd=cwd, check=True)


def find_python(release: Release) -> str | Path:
    """Returns the interpreter that the project's file `python-version` names, or the system's."""
    file = release.sources / "python-version"
    if not file.exists():
        return "/usr/bin/python3"
    version = file.read_text().strip()
    name = f"python{version}"
    # pyenv's shims in PATH fail unless their version is selected.
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv"))
    if found := max(pyenv.glob(f"versions/*/bin/{name}"), default=None) or shutil.which(name):
        return found
    prefix = ROOT / "target/examples" / name
    if not (prefix / "bin" / name).exists():
        if not shutil.which("micromamba"):
            raise CheckError(f"cannot find {name}\nhint: add it or micromamba to PATH")
        execute("micromamba", "create", "--yes", "--quiet", "--prefix", prefix,
                "--channel", "conda-forge", f"python={version}")
    return prefix / "bin" / name


def install_python(release: Release, directory: Path) -> None:
    """Creates a virtual environment with the package that the project is named after."""
    execute(find_python(release), "-m", "venv", directory)
    # The current pip does not support the oldest interpreters.
    execute(directory / "bin/python", "-m", "pip", "install", "--quiet", "--no-deps",
            f"{release.project}=={release.version}", "-r", release.sources / "requirements.txt")


def install_jvm(release: Release, directory: Path) -> None:
    """Compiles the workload, and writes `bin/PROJECT-java`, which is `java` with a class path."""
    shutil.rmtree(directory, ignore_errors=True)
    execute("mvn", "--batch-mode", "--quiet", "--file", release.sources / "pom.xml",
            COPY_DEPENDENCIES, f"-Dtested.version={release.version}",
            f"-DoutputDirectory={directory / 'lib'}")
    path = ":".join(map(str, [directory / "classes", *sorted(directory.glob("lib/*.jar"))]))
    # The excluded categories report only defects of the third-party jars.
    execute("javac", "-Xlint:all,-path,-classfile", "-Werror", "-proc:none", "-cp", path,
            "-d", directory / "classes", *sorted(release.sources.glob("*.java")))
    command = ["java", f"@{ROOT / 'examples/jvm.options'}", "-cp", path,
               "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper=error"]
    launcher = directory / f"bin/{release.project}-java"
    launcher.parent.mkdir()
    launcher.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    launcher.chmod(0o755)


def install_go(release: Release, directory: Path) -> None:
    """Builds `bin/PROJECT-workload`. go-zookeeper had another import path before v1."""
    current = package = module = "github.com/go-zookeeper/zk"
    if release.version.startswith("v0."):
        module = "github.com/samuel/go-zookeeper"
        package = f"{module}/zk"
    with tempfile.TemporaryDirectory() as build:
        shutil.copytree(release.sources, build, dirs_exist_ok=True)
        for file in Path(build).glob("*.go"):
            file.write_text(file.read_text().replace(current, package))
        execute("go", "mod", "edit", f"-require={module}@{release.version}", cwd=build)
        execute("go", "build", "-trimpath", "-o", directory / f"bin/{release.project}-workload",
                cwd=build)


def install_rust(release: Release, directory: Path) -> None:
    """Builds `bin/PROJECT-workload` with the release's feature, such as `v0_10_1`."""
    target = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "examples/bugs/cargo"
    # Outside the repository, zabsim's own Cargo configuration does not apply.
    with tempfile.TemporaryDirectory() as build:
        shutil.copytree(release.sources, build, dirs_exist_ok=True)
        execute("cargo", "build", "--quiet", "--locked", "--examples", "--target-dir", target,
                "--features", f"v{release.version.replace('.', '_')}", cwd=build)
    (directory / "bin").mkdir(parents=True, exist_ok=True)
    shutil.copy(target / f"debug/examples/{release.project}-workload", directory / "bin")


def link_postgresql(directory: Path) -> None:
    newest = max(Path("/usr/lib/postgresql").glob("*/bin"), default="/usr/lib/postgresql")
    source = Path(os.environ.get("POSTGRESQL_BIN", newest)).resolve()
    if not (source / "initdb").exists():
        raise CheckError(f"no initdb in {source}\nhint: install postgresql, or set POSTGRESQL_BIN")
    for executable in source.iterdir():
        link = directory / "bin" / executable.name
        link.unlink(missing_ok=True)
        link.symlink_to(executable)


INSTALLERS = {
    "Cargo.toml": install_rust,
    "go.mod": install_go,
    "pom.xml": install_jvm,
    "requirements.txt": install_python,
}


@contextmanager
def install(release: Release) -> Iterator[Path]:
    """Yields the directory that selects this release if it comes first in PATH.

    Other invocations wait until the caller is done, because they would replace the files.
    """
    directory = INSTALLED / str(release)
    manifest = next((name for name in INSTALLERS if (release.sources / name).exists()), None)
    if manifest is None:
        raise CheckError(f"{release.sources} has none of: {', '.join(INSTALLERS)}")
    INSTALLED.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        INSTALLERS[manifest](release, directory)
        if release.project == "patroni":
            link_postgresql(directory)
        yield directory / "bin"
