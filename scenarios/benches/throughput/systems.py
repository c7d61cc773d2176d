"""The measured systems, and fault scripts that are identical for every build of zabsim."""

import re
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
ZOOKEEPER = ROOT / "target/zookeeper/3.9.5"
RANDOM_FAULTS = '[random]\nprofile = "standard"\n'

# The action, and its start and length in percent of the scenario's duration. `{0}` is the prefix
# of the hosts' names.
Fault = tuple[str, int, int]
# A run with random faults averages about three restarts. Each host crashes once, so the cost
# depends little on which of them leads after the warm-up.
TYPICAL_FAULTS = [
    ('crash = "{0}1"', 5, 10),
    ('partition = [["{0}2"], ["rest"]]', 20, 15),
    ('crash = "{0}3"', 40, 10),
    ('pause = "{0}1"', 55, 10),
    ('crash = "{0}2"', 70, 10),
]
ONE_RESTART = [('crash = "{0}1"', 25, 10)]
ISOLATED_LEADER = [('partition = [["holder:leader", "producer"], ["rest"]]', 10, 75)]


def seconds(duration: str) -> int:
    """Parse a duration that is given in seconds, as in "40s"."""
    return int(duration.removesuffix("s"))


def without_jvm_options(scenario: str) -> str:
    """Replace each of the gallery's argument files with the class path at its end."""
    def class_path(file: re.Match[str]) -> str:
        return '"-cp", ' + (ROOT / file[1]).read_text().rpartition(" -cp ")[2].strip()

    return re.sub(r'"@{here}/(\S+/java\.args)"', class_path, scenario)


@dataclass(frozen=True)
class System:
    path: str
    host_prefix: str
    options: tuple[str, ...] = ()
    # Regular expressions and their replacements in the scenario.
    changes: tuple[tuple[str, str], ...] = ()

    def scenario(self, faults: list[Fault] | None) -> str:
        """Return the scenario with these faults. `None` keeps its random faults."""
        text = (ROOT / self.path).read_text()
        for pattern, replacement in self.changes:
            text = re.sub(pattern, replacement, text)
        if faults is None:
            return text
        assert RANDOM_FAULTS in text, f"{self.path} must have the standard random faults"
        settings = tomllib.loads(text)
        percent_ms = 10 * seconds(settings["duration"])
        # A campaign adds no warm-up to real servers with scripted faults.
        text = text.replace(RANDOM_FAULTS, "" if "program" in settings else "[warm_up]\n")
        for action, start, length in faults:
            text += f'\n[[fault]]\nat = "{start * percent_ms}ms"\n'
            text += f'do = {{ {action.format(self.host_prefix)} }}\n'
            text += f'for = "{length * percent_ms}ms"\n'
        return text


SYSTEMS = {
    "kafka": System("examples/kafka/kafka.toml", "broker-"),
    "solr": System("examples/solr/solr.toml", "solr-"),
    "patroni": System("examples/patroni/synchronous.toml", "node-"),
    "zookeeper": System("tests/servers/ordinary.toml", "s", ("--zookeeper", str(ZOOKEEPER))),
}
KAFKA_TWIN = System("examples/kafka/kafka-flawed.toml", "broker-")


def in_image(name: str, keys: str, *changes: tuple[str, str]) -> System:
    """Return a system with the same commands and files, in its image from examples/compose."""
    keys += f'image = "oci:target/images:{name}"\nentrypoint = []\nworking_directory = "/srv"\n'
    return replace(SYSTEMS[name], changes=(
        (r'files\."', 'files."/srv/'),
        (r'volumes = \["(\w+)"', r'volumes = ["\1:/srv/\1"'),
        *changes,
        (r"\[\[program\]\]\n", rf"\g<0>{keys}"),
    ))


IN_IMAGES = {
    "kafka": in_image(
        "kafka", "",
        (r'"@\S+java\.args"', '"@/etc/jvm.options", "-cp", "/opt/kafka/classes:/opt/kafka/lib/*"'),
    ),
    "patroni": in_image(
        "patroni",
        'user = "postgres"\nfiles."/opt/commits.py".copy = "examples/patroni/commits.py"\n',
        ("target/examples/patroni/bin/", ""), ('"python"', '"python3"'),
        ("{here}/examples/patroni", "/opt"), ("environment = .*", ""),
    ),
}
