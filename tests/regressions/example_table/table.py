"""The table of examples: each row has a name, a scenario, a setup, an expectation and a budget.

`cargo xtask SUITE` runs a suite, and `--list` prints its rows. Where several examples get the same
rows, a function above the suite defines them. A `Known` value excuses a third-party system's flaw.
"""

from tasklib.paths import ROOT

from . import evidence, scenarios
from . import expectations as expect
from .causes import CAUSES
from .databases import database, etcd, postgresql, redis
from .expectations import Fails, FailsWith, Known, NoHints, Passes, PassesAnywhere, PassesTwice
from .recovery import RECOVERY
from .rows import Fixed, Row, Search, Seeds, Suite
from .runner import Scenario
from .scenarios import hint_twin, system


def violates(check: str) -> Fails:
    return Fails(f"Violation  {check} at")


def program(scenario: str, seeds: int, flaw: Fails | None = None) -> list[Row]:
    language = scenario.partition("/")[0]
    if not flaw:
        return [Row(language, scenario, language, PassesTwice(), Seeds(seeds))]
    return [Row(language, scenario, language, expect.Reproduces(), Seeds(seeds)),
            Row(language, scenario, language, flaw, Search(100))]


TWO_HOLDERS = Fails(r"\sboth\s+hold\s")
PROGRAMS = Suite("Run the example programs. Needs Go, a JDK and libcurator-recipes-java.", [
    *program("rust/elect", 20),
    *program("rust/elect-async", 20),
    *program("rust/leader", 20),
    *program("rust/leader-flawed", 20, TWO_HOLDERS),
    *program("rust/check-flawed", 20, TWO_HOLDERS),
    *program("rust/retry-flawed", 20, violates("no-holder")),
    *program("python/elect", 5),
    *program("python/lock", 5),
    *program("python/lock-flawed", 5, TWO_HOLDERS),
    *program("java/elect", 5),
    *program("java/elect-apache", 5),
    *program("java/leader", 5),
    *program("java/leader-flawed", 5, TWO_HOLDERS),
    *program("java/latch-flawed", 5, TWO_HOLDERS),
    *program("go/lock", 5),
    *program("go/lock-flawed", 5, TWO_HOLDERS),
])


def cluster(name: str, setup: str, flaw: Fails) -> list[Row]:
    return [Row(name, f"clusters/{name}", setup, PassesTwice(), Fixed(2)),
            Row(name, f"clusters/{name}", setup, Passes(), Seeds(100), full=True),
            Row(name, f"clusters/{name}-flawed", setup, expect.Reproduces(), Fixed(2)),
            Row(name, f"clusters/{name}-flawed", setup, flaw, Search(100), full=True)]


CLUSTERS = Suite("Run the example clusters. Needs Redis, a JDK and libcurator-discovery-java.", [
    *cluster("replication", "", Fails("lost the acknowledged write")),
    *cluster("fencing", "python", Fails("lost update")),
    *cluster("discovery", "discovery", violates("no-holder")),
    Row("spark", "clusters/spark", "install spark", Passes(evidence.follows_failover), Fixed(1)),
], on_request=("spark",))


def property_twins(name: str, setup: str, flaw: Fails, *twins: str) -> list[Row]:
    return [Row(name, f"properties/{name}", setup, PassesTwice(), Fixed(2)),
            Row(name, f"properties/{name}", setup, Passes(), Seeds(200), full=True),
            *(Row(name, f"properties/{twin}-flawed", setup, flaw, Search(100))
              for twin in twins or [name])]


def paused_sdk(language: str, file: str) -> Row:
    return Row("sdk", scenarios.paused_sdk(language), "app, sdk",
               FailsWith(evidence.late_renewal(language, file)), Fixed(1))


PROPERTIES = Suite("Run the examples of properties. Needs Go 1.27, and Maven for `sdk`.", [
    *property_twins("ledger", "app", violates("assertions")),
    *property_twins("register", "app", violates("history:register")),
    *property_twins("provider", "app", violates("znode:provider"),
                    "provider-adopt", "provider-once"),
    *property_twins("configuration", "app", violates("view:subscriber")),
    *property_twins("rwlock", "app", violates("prints:worker")),
    *property_twins("semaphore", "app", violates("holders")),
    *property_twins("etcd", "app, etcd", violates("history:register")),
    Row("sdk", "properties/sdk", "app, sdk", Passes(evidence.every_sdk_reaches_its_mark), Fixed(1)),
    paused_sdk("go", "assertions.go"),
    paused_sdk("python", "lease.py"),
    paused_sdk("rust", "lease.rs"),
    # The Java SDK sends only a placeholder location.
    paused_sdk("java", "file"),
], on_request=("etcd", "sdk"))


def entry(scenario: str, flaw: Fails, known: Known | None = None) -> list[Row]:
    name = scenario.partition("/")[0]
    twin = system(f"{scenario}-flawed", "--warm-up")
    wanted: list[expect.Expectation] = [PassesAnywhere()]
    if known:
        wanted = [expect.PassesUnless(known, at_most=2), expect.Reproduces()]
    return [*(Row(name, system(scenario), f"install {name}", each, Seeds(2)) for each in wanted),
            Row(name, twin, f"install {name}", flaw, Search(22))]


def on_real_servers(scenario: str, expectation: expect.Expectation) -> Row:
    name = scenario.partition("/")[0]
    return Row(f"{name}-real", system(scenario, "--zookeeper=/usr/share/java"), f"install {name}",
               expectation, Fixed(1))


SOLR = Known("lost [0-9]+ acknowledged documents|last printed: solr-[0-9]: timed out",
             reason="Solr itself sometimes shows this symptom")
GALLERY = Suite("Install and run real systems. examples/README.md lists what they need.", [
    *entry("patroni/synchronous", Fails("lost [0-9]+ acknowledged commits")),
    *entry("bookkeeper/bookkeeper", Fails("items:writer")),
    *entry("beam/beam", Fails("element [0-9]+ was counted [2-9] times")),
    *entry("superset/superset", Fails("Violation  view:dashboard")),
    *entry("airflow/airflow", Fails("took effect [2-9] times")),
    *entry("solr/solr", Fails("lost [0-9]+ acknowledged documents"), SOLR),
    *entry("spark/spark", violates("one-holder")),
    *entry("operator/operator", Fails("term [0-9]+ overwrote the plan")),
    *entry("kafka/kafka", Fails("lost [1-9][0-9]* acknowledged records")),
    on_real_servers("patroni/synchronous", Passes()),
    on_real_servers("bookkeeper/bookkeeper", Passes()),
    on_real_servers("spark/spark", expect.PassesUnless(Known(
        r'both hold "active" from (\S+) to \1:',
        reason="a Spark master completes a blocked recovery before it handles its revocation"))),
    on_real_servers("solr/solr", expect.PassesUnless(SOLR)),
])

MATRIX = PassesAnywhere(matrix=True)
# Seed 3 has random preemptions, unlike seed 1.
SEED_3 = Seeds(1, first=3)
REPRODUCE = Suite("Compare trace hashes across users and settings. NAME can be a scenario file.", [
    Row("etcd", system("etcd/etcd"), "install etcd", PassesAnywhere(), Seeds(10)),
    Row("patroni", system("patroni/patroni"), "install patroni", PassesAnywhere(), Seeds(20)),
    Row("patroni", "patroni/synchronous", "install patroni", Passes(), Fixed(2)),
    Row("isolation-postgresql", system("patroni/postgresql"), "install patroni", MATRIX, SEED_3),
    Row("isolation-python", "python/elect", "python", MATRIX, SEED_3),
    Row("isolation-java", "java/elect", "java", MATRIX, SEED_3),
    Row("isolation-go", "go/lock", "go", MATRIX, SEED_3),
])

UPGRADES = Suite("Upgrade real ZooKeeper servers. Needs Maven.", [
    Row("rollback", Scenario("tests/servers/upgrade.toml", options=("-v",)),
        "zookeeper 3.8.6 3.9.6",
        expect.PassesUnless(
            Known("older than the last zxid", exit_code=3,
                  reason="ZooKeeper can refuse to start after an interrupted synchronization, even "
                         "without an upgrade; see docs/concepts/zookeeper-differences.md"),
            counts={"is upgraded\n": 3, "is rolled back\n": 3}),
        Seeds(3)),
    Row("zookeeper-3056", Scenario("tests/servers/finds/zookeeper-3056.toml", options=("-v",)),
        "zookeeper 3.4.14 3.5.5",
        Fails("No snapshot found, but there are log entries", exit_code=3), Fixed(1)),
])


def application(name: str) -> list[Row]:
    return [Row(name, scenarios.application(name, "flawed"), "applications flawed",
                expect.CampaignFails(required=11), Search(20)),
            Row(name, scenarios.application(name, "correct"), "applications correct",
                expect.CampaignPasses(), Seeds(200))]


APPLICATIONS = Suite("Measure how many flawed applications random faults expose. Needs Go 1.27.", [
    row for file in sorted(ROOT.glob("tests/applications/*.toml")) for row in application(file.stem)
])


def durable(scenario: Scenario, setup: str = "") -> Row:
    return Row(scenario.path.stem, scenario, setup, Passes(), Seeds(100))


def unsafe(scenario: Scenario, setup: str = "") -> Row:
    return Row(scenario.path.stem, scenario, setup, FailsWith(evidence.damage), Search(100))


DATABASES = Suite("Run databases through power losses. Needs PostgreSQL, Redis and Go 1.27.", [
    durable(database("sqlite-wal-full", "Sqlite wal full")),
    unsafe(database("sqlite-wal-off", "Sqlite wal off")),
    durable(database("sqlite-delete-extra", "Sqlite delete extra")),
    unsafe(database("sqlite-delete-off", "Sqlite delete off")),
    durable(database("lmdb", "Lmdb"), "lmdb"),
    unsafe(database("lmdb-nosync", "Lmdb nosync"), "lmdb"),
    durable(database("lmdb-writemap", "Lmdb writemap"), "lmdb"),
    unsafe(database("lmdb-writemap-nosync", "Lmdb writemap nosync"), "lmdb"),
    durable(redis("redis-always", appendfsync="always")),
    unsafe(redis("redis-no", appendfsync="no")),
    durable(postgresql("postgresql", fsync="on")),
    unsafe(postgresql("postgresql-fsync-off", fsync="off")),
    durable(etcd("etcd", no_fsync="false"), "etcd"),
    unsafe(etcd("etcd-no-fsync", no_fsync="true"), "etcd"),
])


def classic_races(language: str, command: str) -> list[Row]:
    racy, branched, corrected = (scenarios.classic_race(language, command, variant)
                                 for variant in ("racy", "branched", "corrected"))
    setup = f"classic-races {language}"
    # Go and Rust compile the lost update to one instruction, which no preemption can split.
    return [Row(language, racy, setup, expect.FindsRaces(at_least=5), Search(30)),
            Row(language, branched, setup, expect.CampaignReproduces(), Search(30)),
            Row(language, corrected, setup, Passes(), Seeds(200))]


CLASSIC_RACES = Suite("Find six classic races in each language.", [
    *classic_races("c", "{here}/races"),
    *classic_races("go", "{here}/races"),
    *classic_races("rust", "{here}/races"),
    *classic_races("java", "java -cp {here} Races"),
    *classic_races("python", "python3 {here}/races.py"),
])


def public_race(name: str, buggy: str, fixed: str) -> list[Row]:
    return [Row(name, scenarios.public_race(name, buggy), f"public-race {name} {buggy}",
                expect.FindsRaces(at_least=0), Seeds(30)),
            Row(name, scenarios.public_race(name, fixed), f"public-race {name} {fixed}",
                Passes(evidence.prints_no_race), Seeds(30))]


PUBLIC_RACES = Suite("Find publicly fixed races in released software. Needs Maven.", [
    *public_race("curator-218", buggy="2.8.0", fixed="2.9.0"),
    *public_race("curator-294", buggy="2.9.1", fixed="2.10.0"),
    *public_race("curator-452", buggy="4.0.1", fixed="4.1.0"),
    *public_race("curator-518", buggy="5.4.0", fixed="5.5.0"),
    *public_race("zookeeper-4537", buggy="3.8.0", fixed="3.8.1"),
])


def hint(name: str, copies: int) -> list[Row]:
    flawed, correct = hint_twin(name, "flawed", copies), hint_twin(name, "correct", copies)
    return [Row("twins", flawed, "python", expect.Raises(name), Seeds(3)),
            Row("twins", correct, "python", NoHints(), Seeds(3))]


def recipe(name: str, setup: str, known: Known | None = None) -> Row:
    scenario = Scenario(f"tests/clients/recipes/{name}.toml")
    return Row(name, scenario, setup, NoHints(known), Seeds(3))


# The scenarios in examples/properties make hints errors, so their own suite covers them.
HINTS = Suite("Check that only flawed programs raise hints. NAME can be a scenario file.", [
    *hint("retried-create", copies=2),
    *hint("deleted-ephemeral", copies=2),
    *hint("lost-ephemeral", copies=2),
    *hint("lost-watch", copies=2),
    *hint("herd", copies=9),
    Row("twins", hint_twin("lost-ephemeral", "flawed", copies=2, is_error=True), "python",
        expect.CampaignReportsOnce("lost-ephemeral"), Fixed(2)),
    recipe("curator-barrier", "recipes", Known("growth", reason="every round leaves its nodes")),
    recipe("curator-election", "recipes"),
    recipe("curator-group", "recipes"),
    recipe("curator-lock", "recipes"),
    recipe("curator-queue", "recipes", Known(
        "retried-create|deleted-ephemeral",
        reason="Curator's queue retries creates, and can delete another session's node")),
    recipe("kazoo-barrier", "python", Known(
        "growth|leak", reason="every round leaves its nodes, and a missed one its thread too")),
    recipe("kazoo-election", "python"),
    recipe("kazoo-group", "python"),
    recipe("kazoo-lock", "python"),
    recipe("kazoo-queue", "python"),
    Row("discovery", "clusters/discovery", "discovery", NoHints(), Seeds(3)),
    Row("fencing", "clusters/fencing", "python", NoHints(), Seeds(3)),
    *(Row(row.name, row.source, row.setup, NoHints(), Seeds(3))
      for row in PROGRAMS.rows if row.expectation == PassesTwice()),
])

SUITES = {
    "programs": PROGRAMS,
    "clusters": CLUSTERS,
    "properties": PROPERTIES,
    "gallery": GALLERY,
    "reproduce": REPRODUCE,
    "upgrades": UPGRADES,
    "applications": APPLICATIONS,
    "databases": DATABASES,
    "races classic": CLASSIC_RACES,
    "races public": PUBLIC_RACES,
    "hints": HINTS,
}


def correct_examples() -> list[Row]:
    """Return one row for each scenario that must pass. Its name starts with that of its suite."""
    rows = {}
    for title, suite in SUITES.items():
        for row in suite.rows:
            kinds = Passes | PassesTwice | PassesAnywhere | expect.CampaignPasses
            has_flaw = suite is GALLERY and isinstance(row.expectation, expect.PassesUnless)
            if (has_flaw or isinstance(row.expectation, kinds)) and row.scenario.path not in rows:
                name = "-".join([*title.split(), row.name])
                budget = Seeds(5 if suite is GALLERY else 20)
                rows[row.scenario.path] = Row(name, row.source, row.setup,
                                              row.expectation if has_flaw else Passes(), budget)
    return list(rows.values())


SUITES["correct-examples"] = Suite(
    "Look for false alarms in 20 seeds of each correct example, and 5 of each gallery entry.",
    correct_examples())
# These suites are not among the correct examples, so that running them reveals no held-out result.
SUITES |= {"recovery": RECOVERY, "causes": CAUSES}
