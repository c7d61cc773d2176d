"""Build one image layer by layer with umoci."""

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NoReturn

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
LAYOUT = ROOT / "target/images"
SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def fail(problem: str, hint: str) -> NoReturn:
    sys.exit(f"error: {problem}\nhint: {hint}")


def find_tool(name: str) -> str:
    return shutil.which(name) or fail(f"{name} is not installed", "see --help for prerequisites")


def run(tool: str, *arguments: str | Path, **environment: str) -> str:
    """Run a tool with additional environment variables, and return its standard output."""
    result = subprocess.run([find_tool(tool), *arguments], env=os.environ | environment,
                            capture_output=True, text=True)
    if result.returncode != 0:
        print(result.stdout, result.stderr, sep="", end="", file=sys.stderr)
        fail(f"{tool} exited with code {result.returncode}", "see its output above")
    return result.stdout


class Image:
    """An image under construction, whose file system is unpacked in `root`."""

    def __init__(self, tag: str, base: str | None, bundle: Path) -> None:
        self.reference = f"{LAYOUT}:{tag}"
        self.bundle = bundle
        self.root = bundle / "rootfs"
        if base:
            run("umoci", "tag", "--image", f"{LAYOUT}:{base}", tag)
        else:
            run("umoci", "new", "--image", self.reference)
        run("umoci", "unpack", f"--rootless={os.geteuid() != 0}", "--image", self.reference, bundle)

    @contextmanager
    def layer(self, description: str) -> Iterator[Path]:
        """Record the block's changes to the root as one layer. Deletions become whiteouts."""
        yield self.root
        # Layers round times to seconds, but Python truncates them to validate cached bytecode.
        for source in self.root.rglob("*.py"):
            seconds = int(source.lstat().st_mtime)
            os.utime(source, (seconds, seconds), follow_symlinks=False)
        run("umoci", "repack", "--refresh-bundle", "--history.created_by", description,
            "--image", self.reference, self.bundle)

    def shell(self, script: str) -> None:
        run("chroot", self.root, "sh", "-ec", script, PATH=SEARCH_PATH, LC_ALL="C")

    def configure(self, **settings: str | list[str]) -> None:
        """Set the fields that `umoci config` calls --config.KEY. Call it after the last layer."""
        options = [f"--config.{key}={value}" for key, values in settings.items()
                   for value in ([values] if isinstance(values, str) else values)]
        run("umoci", "config", "--image", self.reference, *options)

    def add_scripts(self, directory: str) -> None:
        with self.layer("Add the scripts") as root:
            for script in (HERE / "images" / directory).glob("*.sh"):
                run("install", "-D", script, root / "usr/local/bin" / script.name)

    def add_files(self, directory: str) -> None:
        """Copy the tree images/DIRECTORY/root over the image's root."""
        tree = HERE / "images" / directory / "root"
        with self.layer("Add the scripts and configuration") as root:
            for file in filter(Path.is_file, tree.rglob("*")):
                mode = "-m755" if file.read_bytes().startswith(b"#!") else "-m644"
                run("install", "-D", mode, file, root / file.relative_to(tree))

    def add_debian(self, *packages: str) -> None:
        """Install the machine's Debian release from the machine's package sources."""
        suite = platform.freedesktop_os_release().get("VERSION_CODENAME", "sid")
        sources = run("apt-get", "indextargets", "--format", "deb $(REPO_URI) $(RELEASE) main",
                      "Identifier: Packages", "Origin: Debian", "Component: main").splitlines()
        if not sources:
            fail("apt has no Debian package lists", "run apt-get update on a Debian machine")
        with self.layer(f"Install Debian with {', '.join(packages)}") as root:
            # No service starts, because mmdebstrap replaces policy-rc.d and start-stop-daemon.
            run("mmdebstrap", "--variant=essential", f"--include=passwd,{','.join(packages)}",
                suite, root, *sorted(set(sources)))
            # These files describe the machine that builds the image.
            self.shell("rm -f /etc/hostname /etc/resolv.conf /etc/apt/sources.list")
        with self.layer("Remove documentation and translations"):
            self.shell("rm -rf /usr/share/man /usr/share/info /usr/share/locale/*")


def download_jars(pom: str, directory: Path, *options: str,
                  goal: str = "copy-dependencies") -> None:
    run("mvn", "--batch-mode", "--quiet", "--file", pom, f"-DoutputDirectory={directory}", *options,
        f"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:{goal}")


def install_launchers(directory: Path, suffix: str, classes: Path) -> None:
    """Write a script for each line `NAME CLASS` of the file `classes`, which runs a Kafka tool."""
    directory.mkdir(parents=True, exist_ok=True)
    for name, main in map(str.split, classes.read_text().splitlines()):
        script = directory / f"{name}{suffix}"
        script.write_text(f'#!/bin/sh\nexec /opt/kafka/libexec/run-tool {main} "$@"\n')
        script.chmod(0o755)
