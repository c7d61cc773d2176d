#!/usr/bin/env python3
"""Build the images of the Compose examples into the OCI layout target/images.

Every image needs umoci. `lock` also needs Go and busybox-static, but no privileges. The others
need root on Debian, mmdebstrap, and either Maven with a JDK or python3-pip. An image is rebuilt
only if its source files changed, so delete target/images to pick up newer Debian packages.
"""

import argparse
import hashlib
import json
import os
import platform
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NoReturn

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
LAYOUT = ROOT / "target/images"
# The manifest annotation that holds the hash of an image's source files.
SOURCES_ANNOTATION = "zabsim.examples.sources"
SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ZOOKEEPER_POM = "tests/servers/pom.xml"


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
        f"org.apache.maven.plugins:maven-dependency-plugin:3.8.1:{goal}")


def build_lock(image: Image) -> None:
    busybox = find_tool("busybox")
    if b"=>" in subprocess.run(["ldd", busybox], capture_output=True).stdout:
        fail(f"{busybox} is dynamically linked", "install busybox-static")
    with image.layer("Install BusyBox") as root:
        for directory in ["bin", "etc", "root", "tmp", "var/lib/lock"]:
            (root / directory).mkdir(parents=True)
        (root / "tmp").chmod(0o1777)
        shutil.copy(busybox, root / "bin")
        for applet in set(run(busybox, "--list").split()) - {"busybox"}:
            (root / "bin" / applet).symlink_to("/bin/busybox")
        (root / "etc/passwd").write_text(
            "root:x:0:0::/root:/bin/sh\nlock:x:10001:10001::/var/lib/lock:/bin/false\n")
        (root / "etc/group").write_text("root:x:0:\nlock:x:10001:\n")
    with image.layer("Add the lock programs, and remove wget") as root:
        run("go", "-C", "examples/go", "build", "-buildvcs=false",
            "-o", f"{root}/usr/local/bin/", "./lock", "./lock-flawed", CGO_ENABLED="0")
        (root / "bin/wget").unlink()
    image.add_scripts("lock")
    image.configure(
        entrypoint="entrypoint.sh", cmd="lock", stopsignal="SIGINT",
        workingdir="/var/lib/lock", volume="/var/lib/lock",
        env=[f"PATH={SEARCH_PATH}", "LOCK_SERVERS=zookeeper:2181"])


def build_java(image: Image) -> None:
    image.add_debian("default-jre-headless", "gosu", "netcat-openbsd")
    with image.layer("Add the JVM's options") as root:
        run("install", "-m644", "examples/jvm.options", root / "etc")
    image.configure(
        env=[f"PATH={SEARCH_PATH}", "LANG=C.UTF-8", "JAVA_HOME=/usr/lib/jvm/default-java"])


def build_zookeeper(version: str, image: Image) -> None:
    with image.layer(f"Install ZooKeeper {version}") as root:
        jars, release = root / "opt/zookeeper/lib", f"-Dzookeeper.version={version}"
        download_jars(ZOOKEEPER_POM, jars, release)
        # ZooKeeper 3.9 declares Logback as optional, and prints no log without it.
        if not any(jars.glob("logback-*")):
            for part in ["core", "classic"]:
                download_jars(ZOOKEEPER_POM, jars, release,
                              f"-Dartifact=ch.qos.logback:logback-{part}:1.3.15", goal="copy")
        image.shell("useradd --uid 1000 --user-group --home-dir /opt/zookeeper zookeeper\n"
                    "install -d -o zookeeper -g zookeeper /conf /data /datalog")
        run("install", "-m644", HERE / "images/zookeeper/logback.xml", root / "conf")
    image.add_scripts("zookeeper")
    image.configure(
        entrypoint="entrypoint.sh", cmd=["zkServer.sh", "start-foreground"], stopsignal="SIGTERM",
        workingdir="/opt/zookeeper", volume=["/data", "/datalog"],
        exposedports=["2181/tcp", "2888/tcp", "3888/tcp"],
        env=["ZOO_CONF_DIR=/conf", "ZOO_DATA_DIR=/data", "ZOO_DATA_LOG_DIR=/datalog",
             "ZOO_TICK_TIME=2000", "ZOO_INIT_LIMIT=5", "ZOO_SYNC_LIMIT=2",
             "ZOO_AUTOPURGE_PURGEINTERVAL=0", "ZOO_AUTOPURGE_SNAPRETAINCOUNT=3",
             "ZOO_MAX_CLIENT_CNXNS=60", "ZOO_STANDALONE_ENABLED=true"])


def build_kafka(image: Image) -> None:
    with image.layer("Install Kafka and Records") as root:
        home = root / "opt/kafka"
        download_jars("examples/kafka/pom.xml", home / "lib")
        run("javac", "--release", "17", "-proc:none", "-cp", f"{home}/lib/*",
            "-d", home / "classes", "examples/kafka/Records.java")
        image.shell("useradd --uid 1001 --user-group --home-dir /var/lib/kafka kafka\n"
                    "install -d -o kafka -g kafka /etc/kafka /var/lib/kafka /var/lib/kafka/data")
    image.add_scripts("kafka")
    image.configure(
        entrypoint="entrypoint.sh", stopsignal="SIGTERM", exposedports="9092/tcp",
        cmd=["kafka-run-class.sh", "kafka.Kafka", "/etc/kafka/server.properties"],
        workingdir="/var/lib/kafka", volume="/var/lib/kafka/data",
        env=["KAFKA_LOG_DIRS=/var/lib/kafka/data", "KAFKA_HEAP_OPTS=-Xmx512m"])


def build_patroni(image: Image) -> None:
    image.add_debian("postgresql", "python3", "gosu")
    with image.layer("Install Patroni, and remove Debian's default cluster") as root:
        # The machine's system Python has the same path and version as the image's.
        run("/usr/bin/python3", "-m", "pip", "install", "--root", root,
            "--ignore-installed", "--no-deps", "--no-compile", "--disable-pip-version-check",
            "-r", "examples/patroni/requirements.txt")
        image.shell("python3 -m compileall -q /usr/local/lib\n"
                    "rm -rf /etc/postgresql/* /var/lib/postgresql/*\n"
                    "install -d -o postgres -g postgres /etc/patroni /var/lib/postgresql/data")
    image.add_scripts("patroni")
    [version] = os.listdir(image.root / "usr/lib/postgresql")
    image.configure(
        entrypoint="entrypoint.sh", cmd=["patroni", "/etc/patroni"], stopsignal="SIGTERM",
        workingdir="/var/lib/postgresql", volume="/var/lib/postgresql/data",
        exposedports=["5432/tcp", "8008/tcp"],
        env=[f"PATH=/usr/lib/postgresql/{version}/bin:{SEARCH_PATH}", "LANG=C.UTF-8",
             "PGDATA=/var/lib/postgresql/data/pgdata", "PYTHONUNBUFFERED=1"])


@dataclass
class Recipe:
    build: Callable[[Image], None]
    # Glob patterns of the files that `build` reads, relative to the repository's root.
    sources: list[str]
    # The tag of the parent image, or None to start from scratch.
    base: str | None = None
    needs_root: bool = True


ZOOKEEPER_SOURCES = ["examples/compose/images/zookeeper/*", ZOOKEEPER_POM]
RECIPES = {
    "lock": Recipe(build_lock, ["examples/compose/images/lock/*", "examples/go/go.*",
                                "examples/go/*/*.go"], needs_root=False),
    "java": Recipe(build_java, ["examples/jvm.options"]),
    "zookeeper-3.8": Recipe(partial(build_zookeeper, "3.8.4"), ZOOKEEPER_SOURCES, base="java"),
    "zookeeper-3.9": Recipe(partial(build_zookeeper, "3.9.5"), ZOOKEEPER_SOURCES, base="java"),
    "kafka": Recipe(build_kafka, ["examples/compose/images/kafka/*", "examples/kafka/pom.xml",
                                  "examples/kafka/Records.java"], base="java"),
    "patroni": Recipe(build_patroni, ["examples/compose/images/patroni/*",
                                      "examples/patroni/requirements.txt"]),
}


def source_hash(tag: str) -> str:
    recipe = RECIPES[tag]
    digest = hashlib.sha256(source_hash(recipe.base).encode() if recipe.base else b"")
    for pattern in ["examples/compose/build.py", *recipe.sources]:
        for file in sorted(ROOT.glob(pattern)):
            digest.update(file.name.encode() + b"\0" + file.read_bytes())
    return digest.hexdigest()


def is_up_to_date(tag: str) -> bool:
    for entry in json.loads((LAYOUT / "index.json").read_text())["manifests"] or []:
        if entry.get("annotations", {}).get("org.opencontainers.image.ref.name") == tag:
            manifest = json.loads(LAYOUT.joinpath("blobs", *entry["digest"].split(":")).read_text())
            return bool(manifest.get("annotations", {}).get(SOURCES_ANNOTATION) == source_hash(tag))
    return False


def build(tag: str) -> None:
    recipe = RECIPES[tag]
    if recipe.needs_root and os.geteuid() != 0:
        fail(f"building {tag} needs root", "run as root, or build only lock")
    if recipe.base and not is_up_to_date(recipe.base):
        build(recipe.base)
    start = time.monotonic()
    with tempfile.TemporaryDirectory() as directory:
        # A failed build must not leave an incomplete image under the final tag.
        image = Image("incomplete", recipe.base, Path(directory))
        recipe.build(image)
    run("umoci", "config", "--image", image.reference, "--tag", tag, "--no-history",
        f"--manifest.annotation={SOURCES_ANNOTATION}={source_hash(tag)}")
    run("umoci", "remove", "--image", image.reference)
    run("umoci", "gc", "--layout", LAYOUT)
    # umoci creates private files, but other users must be able to run what root has built.
    run("chmod", "-R", "a+rX", LAYOUT)
    print(f"built {tag} in {time.monotonic() - start:.0f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    known = ", ".join(RECIPES)
    parser.add_argument("tags", nargs="*", metavar="NAME", help=f"build only these of: {known}")
    tags = parser.parse_args().tags or list(RECIPES)
    for tag in tags:
        if tag not in RECIPES:
            fail(f'unknown image "{tag}"', f"pass one of: {known}")
    os.chdir(ROOT)
    os.umask(0o022)
    if not LAYOUT.exists():
        LAYOUT.parent.mkdir(exist_ok=True)
        run("umoci", "init", "--layout", LAYOUT)
    for tag in tags:
        if is_up_to_date(tag):
            print(f"{tag} is up to date")
        else:
            build(tag)


if __name__ == "__main__":
    main()
