"""What the scripts of this folder share: an ensemble of `zabsim serve`, Java, and kazoo."""

import argparse
import glob
import json
import os
import pathlib
import shutil
import signal
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
BUILT = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", HERE.parent.parent / "target")).resolve()
JARS = "/usr/share/java"
PACKAGES = ["libzookeeper-java", "default-jdk-headless", "libcurator-recipes-java", "junit5", "zookeeper-bin", "python3-pip", "python3-venv"]
CURATOR = ["curator-client", "curator-framework", "curator-recipes", "guava"]
JAVA_CLASSES = BUILT / "clients-java"
KAZOO = BUILT / "clients-kazoo"
C_SHELL = "/usr/lib/zookeeper/bin/cli_mt"


def install_packages():
    """What the system does not have of them, as root or with sudo."""
    has = subprocess.run(["dpkg", "-s", *PACKAGES], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode == 0
    if not has:
        sudo = [] if os.geteuid() == 0 else ["sudo"]
        subprocess.run([*sudo, "apt-get", "update", "--quiet"], check=True)
        subprocess.run([*sudo, "apt-get", "install", "--yes", "--quiet", "--no-install-recommends", *PACKAGES], check=True)


def install_java():
    """The packages, and the Java programs of this folder, compiled before any client runs."""
    install_packages()
    programs = sorted(HERE.glob("*.java"))
    if any(not is_newer(JAVA_CLASSES / f"{program.stem}.class", program) for program in programs):
        subprocess.run(["javac", "-cp", java_words(*CURATOR)[-1], "-d", JAVA_CLASSES, *programs], check=True)


def is_newer(made, source):
    return made.exists() and made.stat().st_mtime > source.stat().st_mtime


def install_kazoo():
    install_packages()
    subprocess.run([HERE / "kazoo-suite", "--install"], check=True, env=kazoo_environment())


def kazoo_environment():
    # Where CI is set, one more of its tests runs: that must not depend on who calls.
    return os.environ | {"KAZOO_VENV": str(KAZOO), "CI": "true"}


class Ensemble:
    """A `zabsim serve`."""

    def __init__(self, zabsim, out, servers=3, options=()):
        self.zabsim, self.out = zabsim, out
        out.mkdir(parents=True, exist_ok=True)
        # `--force` does not replace a failed recording.
        shutil.rmtree(out / "run", ignore_errors=True)
        self.complaints = open(out / "serve.txt", "w")
        # Only the tests' end ends it; 20 minutes are for a script that was killed.
        self.process = subprocess.Popen(
            [zabsim, "serve", HERE / "ensemble.toml", "--servers", str(servers), "--port", "0", "--for", "20m", "--json",
             "--out", out / "run", *options],
            stdout=subprocess.PIPE, stderr=self.complaints, text=True)
        line = self.process.stdout.readline()
        if not line:
            self.process.wait()
            raise RuntimeError(f"zabsim serve did not start: see {out / 'serve.txt'}")
        self.ready = json.loads(line)
        self.hosts = self.ready["connect"]

    def control(self, *command):
        """The words that ask its control for something. `unsynced`: the process dies alone, so that its clients hear of it at once."""
        return [str(self.zabsim), "control", "--at", self.ready["control"], *command]

    def stop_word(self, server):
        return self.control(f'crash = "s{server}"', 'unsynced = "kept"', 'for = "10m"')

    def report(self):
        """Ends it. What it says of the run."""
        self.process.send_signal(signal.SIGINT)
        try:
            report = self.process.communicate(timeout=300)[0]
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise RuntimeError("no verdict after 5 minutes") from None
        finally:
            self.complaints.close()
        if not report:
            raise RuntimeError(f"no verdict: see {self.out / 'serve.txt'}")
        return json.loads(report)

    def end(self):
        """Ends it. Its verdict, with the violation if there is one."""
        try:
            return verdict(self.report())
        except RuntimeError as error:
            return str(error)


def standalone(about, name=None):
    """The arguments of a script of this folder; `name`: of what it leaves, if anything."""
    parser = argparse.ArgumentParser(description=about, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "--zabsim", type=existing, default=str(BUILT / "release" / "zabsim"), help="the program [default: the release build]")
    if name:
        parser.add_argument(
            "--out", type=lambda path: pathlib.Path(path).resolve(), default=str(BUILT / "clients" / name),
            help="where runs and outputs are left [default: %(default)s]")
    return parser


def existing(path):
    if not pathlib.Path(path).exists():
        raise argparse.ArgumentTypeError(f"{path} not found: build it with `cargo build --release`, or name another")
    return pathlib.Path(path).resolve()


def verdict(report):
    why = report.get("violation")
    return report["verdict"] + (f": {why['check']}: {why['message']}" if why else "")


def java_words(*jars):
    """Java, with everything that a short program gains from."""
    jars = ["zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "commons-cli", *jars]
    classpath = ":".join([str(JAVA_CLASSES)] + [f"{JARS}/{jar}.jar" for jar in jars] + sorted(glob.glob(f"{JARS}/netty-*.jar")))
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath]
