"""The contents of each image.

An image is rebuilt if its function or its `sources` change, so keep shared code in builder.py.
"""

import os
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from builder import (
    HERE,
    ROOT,
    SEARCH_PATH,
    Image,
    download_jars,
    fail,
    find_tool,
    install_launchers,
    run,
)

ZOOKEEPER_POM = "tests/servers/pom.xml"
KAFKA_TOOLS = "examples/compose/images/kafka-jars/tools.txt"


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
    image.add_debian("default-jre-headless", "curl", "gosu", "netcat-openbsd")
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


def build_kafka_jars(image: Image) -> None:
    with image.layer("Install Kafka and its tools") as root:
        pom, home = "examples/kafka/pom.xml", root / "opt/kafka"
        download_jars(pom, home / "lib")
        [clients] = home.glob("lib/kafka-clients-*.jar")
        version = clients.stem.removeprefix("kafka-clients-")
        # The broker's jars include every dependency of the tools in tools.txt.
        download_jars(pom, home / "lib", f"-Dartifact=org.apache.kafka:kafka-tools:{version}",
                      goal="copy")
    image.add_files("kafka-jars")


def build_kafka(image: Image) -> None:
    with image.layer("Install Records, and the tools in Apache's layout") as root:
        home = root / "opt/kafka"
        # The image has Debian's JVM, which is older than the JDK.
        run("javac", "--release", "17", "-proc:none", "-cp", f"{home}/lib/*",
            "-d", home / "classes", "examples/kafka/Records.java")
        install_launchers(home / "bin", ".sh", ROOT / KAFKA_TOOLS)
        image.shell("useradd --uid 1001 --user-group --home-dir /var/lib/kafka kafka\n"
                    "install -d -o kafka -g kafka /etc/kafka /var/lib/kafka /var/lib/kafka/data")
    image.add_scripts("kafka")
    image.configure(
        entrypoint="entrypoint.sh", stopsignal="SIGTERM", exposedports="9092/tcp",
        cmd=["kafka-run-class.sh", "kafka.Kafka", "/etc/kafka/server.properties"],
        workingdir="/var/lib/kafka", volume="/var/lib/kafka/data",
        env=["KAFKA_LOG_DIRS=/var/lib/kafka/data", "KAFKA_HEAP_OPTS=-Xmx512m"])


def build_cp_kafka(image: Image) -> None:
    with image.layer("Install the tools in Confluent's layout") as root:
        install_launchers(root / "usr/bin", "", ROOT / KAFKA_TOOLS)
        image.shell("useradd --uid 1000 --user-group --create-home appuser\n"
                    "install -d -o appuser -g root -m 775 /etc/kafka /etc/kafka/secrets "
                    "/var/lib/kafka /var/lib/kafka/data")
    image.add_files("cp-kafka")
    image.configure(
        cmd="/etc/confluent/docker/run", user="appuser", workingdir="/home/appuser",
        volume=["/var/lib/kafka/data", "/etc/kafka/secrets"], exposedports="9092/tcp",
        env="COMPONENT=kafka")


def build_solr(image: Image) -> None:
    with image.layer("Install Solr and its launcher") as root:
        home = root / "opt/solr"
        download_jars("examples/solr/pom.xml", home / "lib")
        # The image has Debian's JVM, which is older than the JDK.
        run("javac", "--release", "17", "-proc:none", "-cp", f"{home}/lib/*",
            "-d", home / "classes", "examples/solr/Node.java")
        run("install", "-D", "-m644", "-t", home / "server/resources",
            "examples/solr/log4j2.properties")
        image.shell("useradd --uid 8983 --user-group --home-dir /var/solr solr\n"
                    "install -d -o solr -g root -m 770 /var/solr")
    image.add_files("solr")
    image.configure(
        entrypoint="docker-entrypoint.sh", cmd="solr-foreground", user="8983",
        workingdir="/opt/solr", volume="/var/solr", exposedports="8983/tcp",
        env=[f"PATH=/opt/solr/docker/scripts:{SEARCH_PATH}", "SOLR_USER=solr",
             "SOLR_HOME=/var/solr/data"])


def build_redis(image: Image) -> None:
    image.add_debian("redis-server", "redis-tools", "gosu")
    with image.layer("Replace Debian's configuration with a data directory"):
        image.shell("rm -rf /etc/redis\ninstall -d -o redis -g redis /data")
    image.add_files("redis")
    package = run("dpkg-query", f"--admindir={image.root}/var/lib/dpkg", "--show",
                  "--showformat=${source:Upstream-Version}", "redis-server")
    image.configure(
        entrypoint="docker-entrypoint.sh", cmd="redis-server", workingdir="/data", volume="/data",
        exposedports="6379/tcp", env=[f"PATH={SEARCH_PATH}", f"REDIS_VERSION={package}"])


def build_clickhouse(image: Image) -> None:
    image.add_debian("clickhouse-server", "clickhouse-client", "gosu", "tzdata", "wget")
    image.add_files("clickhouse")
    image.configure(
        entrypoint="/entrypoint.sh", volume="/var/lib/clickhouse",
        exposedports=["8123/tcp", "9000/tcp", "9009/tcp"],
        env=[f"PATH={SEARCH_PATH}", "LANG=C.UTF-8", "TZ=UTC",
             "CLICKHOUSE_CONFIG=/etc/clickhouse-server/config.xml"])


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
    "kafka-jars": Recipe(build_kafka_jars, ["examples/compose/images/kafka-jars/root/**/*",
                                            "examples/kafka/pom.xml"], base="java"),
    "kafka": Recipe(build_kafka, ["examples/compose/images/kafka/*", KAFKA_TOOLS,
                                  "examples/kafka/Records.java"], base="kafka-jars"),
    "cp-kafka": Recipe(build_cp_kafka, ["examples/compose/images/cp-kafka/**/*", KAFKA_TOOLS],
                       base="kafka-jars"),
    "solr": Recipe(build_solr, ["examples/compose/images/solr/**/*", "examples/solr/pom.xml",
                                "examples/solr/Node.java", "examples/solr/log4j2.properties"],
                   base="java"),
    "redis": Recipe(build_redis, ["examples/compose/images/redis/**/*"]),
    "clickhouse": Recipe(build_clickhouse, ["examples/compose/images/clickhouse/**/*"]),
    "patroni": Recipe(build_patroni, ["examples/compose/images/patroni/*",
                                      "examples/patroni/requirements.txt"]),
}
