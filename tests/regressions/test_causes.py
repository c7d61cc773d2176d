"""One entry for each bug, and `[[accept]]` entries that hide no other."""

import json
import re
import tomllib

import pytest
from images import KILL, POWER_LOSS, fault, job, service
from looping_app import EXPIRE, EXPIRE_ALL, REGISTER, app

# Each run triggers one of two bugs, or none. The flaws print nothing that tells them apart.
TWO_BUGS = """
import os
choice = os.urandom(1)[0] % 4
def step(zk, second):
    if second == 3 and choice < 2:
        zk.call(*[(DELETE, '/gone', -1), (SET, '/gone', 0, -1)][choice])
    if second == 4 and choice < 2:
        print('wrong total')
run(step)
"""
LEADER = """
time.sleep(1 if name == 'app-1' else 4)
print('leads')
time.sleep(2)
time.sleep({delay})
print('resigns')
time.sleep(10)
if {again}:
    time.sleep(5 if name == 'app-2' else 0)
    print('leads')
time.sleep(999)
"""
PAUSE = fault({"pause": "app-1"}, at=2, lasts=3)
BRIEFLY = "app kept the claim 'leader' briefly after a pause"
AFTER_PAUSE = "app was paused, and released its claim soon after resuming"


def campaign(project, *arguments, out="found", code=1):
    """Return the text and the JSON of a campaign's summary."""
    project.zabsim("campaign", "app.toml", "--no-shrink", "--out", out, *arguments, code=code)
    text, summary = (project.directory / out / f"summary.{it}" for it in ("txt", "json"))
    return text.read_text(), json.loads(summary.read_text())


def causes(summary):
    return {it["behavior"]["text"]: it for group in summary["causes"].values() for it in group}


def printed_entries(text):
    entries = re.findall(r"\[\[accept\]\]\n(?:.*\n)+?\s*reason = .*", text)
    return tomllib.loads("\n".join(entries))["accept"]


def two_bugs(project, **keys):
    program = app(TWO_BUGS, copies=1, expect=[{"never_prints": "^wrong"}])
    project.scenario(program, servers=1, **keys)


def leader(project, delay=0.8, again=False, faults=(PAUSE,), **keys):
    claims = {"what": "leader", "from": "leads", "until": "resigns"}
    program = app(LEADER.format(delay=delay, again=again), claims=claims)
    project.scenario(program, servers=1, fault=list(faults), **keys)


def test_each_bug_has_an_entry_and_accepting_it_leaves_the_other(project):
    two_bugs(project)
    text, summary = campaign(project, "--seeds", "1..24")
    found = causes(summary)
    assert sorted(found) == [f"app printed 'wrong total' after {it} /gone got NoNode"
                             for it in ("delete", "setData")]
    assert len({it["fingerprint"] for it in summary["failures"]}) == 2
    assert text.startswith("Result     FAIL: 2 distinct failures in 24 runs\n")
    assert len({it["saved"] for it in found.values()}) == 2
    failed = sum(it["runs"] for it in summary["failures"])
    assert re.search(rf"never-prints:app +FAILED +{24 - failed} +{failed} +0 +0 ", text)

    for number, entry in enumerate(printed_entries(text)):
        two_bugs(project, accept=[entry, entry | {"when": "app lost its disk"}])
        text, summary = campaign(project, "--seeds", "1..24", out=f"accepted-{number}")
        behavior = entry["behavior"]
        assert list(causes(summary)) == [it for it in found if it != behavior]
        label = f"never-prints:app if {behavior}"
        assert f"Accepted   in {found[behavior]['runs']} runs: {label} (" in text
        assert f"Accepted   unused: {label} when app lost its disk" in text


def test_shards_have_the_causes_of_one_campaign_and_new_seeds_add_none(project):
    two_bugs(project)
    whole = causes(campaign(project, "--seeds", "1..24")[1])
    for shard in "12":
        campaign(project, "--seeds", "1..24", "--shard", f"{shard}/2", out=shard)
    project.zabsim("merge", "1", "2", "--out", "all", code=1)
    assert causes(json.loads((project.directory / "all/summary.json").read_text())) == whole
    assert len(list(project.directory.glob("all/failures/*"))) == len(whole)

    known = ["--after", "found", "--allow-known"]
    text, _ = campaign(project, "--seeds", "25..40", *known, out="next", code=0)
    assert text.startswith("Result     KNOWN")
    assert " of 24 before\n" in text


def test_a_known_overlap_after_a_pause_hides_no_other(project):
    leader(project)
    _, summary = campaign(project, "--seeds", "1..2")
    assert list(causes(summary)) == [BRIEFLY]
    explanation = project.zabsim("explain", f"found/{summary['failures'][0]['saved']}")
    assert "`grace`" in explanation and "fencing" in explanation

    leader(project, delay=20)
    known = ["--seeds", "1..2", "--after", "found", "--allow-known"]
    assert campaign(project, *known, out="new")[1]["new_failures"]

    del summary["causes"]
    project.write("found/summary.json", json.dumps(summary))
    assert "and circumstances alone" in campaign(project, *known, out="older", code=0)[0]


def test_an_accepted_overlap_neither_ends_the_run_nor_hides_a_later_one(project):
    accept = [{"property": "one-holder", "when": AFTER_PAUSE, "reason": "fenced"}]
    leader(project, accept=accept)
    output = project.zabsim("run", "app.toml", "--out", "saved")
    assert "pass: every violation is accepted" in output and "Accepted   one-holder at" in output
    assert project.zabsim("replay", "saved").startswith("same")

    leader(project, again=True, accept=accept)
    report = json.loads(project.zabsim("run", "app.toml", "--json", code=1).splitlines()[0])
    assert report["violation"]["at_ms"] > 20_000
    assert report["accepted"][0]["violations"] == 1


@pytest.mark.parametrize("check, prints, expect", [
    ("never-prints:app", "'' if fresh else 'wrong'", {"never_prints": "^wrong"}),
    ("items:app", "'item 1'",
     {"submitted": "item (?<item>.)", "processed": "item (?<item>.)", "exactly_once": True}),
])
def test_an_accepted_line_hides_no_later_one_with_other_circumstances(
        project, check, prints, expect):
    program = app(f"run(lambda zk, second: second or print({prints}))", copies=1, expect=[expect])
    accept = [{"property": check, "when": "app lost its session", "reason": "known"}]
    keys = {"servers": 1, "duration": "60s", "accept": accept}
    project.scenario(program, fault=[EXPIRE_ALL], **keys)
    project.zabsim("run", "app.toml")
    project.scenario(program, fault=[EXPIRE_ALL, fault({"client_move": ["app"]}, at=50)], **keys)
    assert f"{check} at 5" in project.zabsim("run", "app.toml", code=1)


def shell(*scripts, **keys):
    """Return a program whose copies each run one of `scripts`, and then idle."""
    cases = " ".join(f"{number}) {it};;" for number, it in enumerate(scripts, 1))
    run = ["sh", "-c", f"case {{host.index}} in {cases} esac; sleep 999"]
    return {"name": "app", "run": run, "copies": len(scripts)} | keys


CLAIM = {"what": "leader", "from": r"leads(?: (?<token>\d+))?", "until": "resigns"}
PROMPT, LATE = (f"echo leads; sleep 3; {it} echo resigns" for it in ("", "sleep 1;"))
TICKS = "for i in $(seq {}); do echo tick; sleep 1; done"


@pytest.mark.parametrize("check, when, program, later", [
    ("one-holder", AFTER_PAUSE,
     shell(first, "sleep 5; echo leads", "sleep 8; echo leads", claims=CLAIM), "app-2 and app-3")
    for first in (PROMPT, LATE)
] + [
    ("holders", AFTER_PAUSE,
     shell(LATE, "echo leads", "sleep 5; echo leads", "sleep 30; echo leads",
           claims=CLAIM | {"holders": 2}), "holders at 30"),
    ("fencing-tokens", "app was paused",
     shell("echo leads 10; sleep 3; sleep 2; echo leads 9; sleep 40; echo leads 3", "true",
           claims=CLAIM | {"fencing": True}), "with token 3"),
    ("never-prints:app", "app was paused",
     shell("sleep 3; for i in $(seq 300); do echo wrong; sleep 0.01; done; sleep 40; echo wrong",
           "true", expect=[{"never_prints": "^wrong"}]), "never-prints:app at 5"),
])
def test_an_accepted_pause_hides_no_other_violation(project, check, when, program, later):
    accept = [{"property": check, "when": when, "reason": "known"}]
    faults = [fault({"pause": "app-1"}, at=1, lasts=12),
              fault({"client_clock_jump": ["app-1"], "by": "1s"}, at=54)]
    project.scenario(program, servers=0, duration="60s", fault=faults, accept=accept)
    assert later in project.zabsim("run", "app.toml", code=1)


def test_an_accepted_stall_hides_none_of_another_copy(project):
    program = shell(f"{TICKS.format(4)}; echo compacting; sleep 8; {TICKS.format(99)}",
                    TICKS.format(30), expect=[{"prints": "^tick", "every": "5s", "each": True}])
    accept = [{"property": "prints:app", "when": "app printed 'compacting'", "reason": "known"}]
    project.scenario(program, servers=0, duration="60s", accept=accept)
    assert "app-2 printed no line" in project.zabsim("run", "app.toml", code=1)


def test_an_accepted_check_command_is_listed_and_leaves_the_recovery_checks_on(project):
    audit = {"name": "audit", "kind": "check", "run": ["false"]}
    accept = [{"property": "program", "violation": {"program": it}, "reason": "known"}
              for it in ("audit", "gone")]
    keys = {"servers": 1, "fault": [EXPIRE], "accept": accept}
    project.scenario(app(REGISTER.format(recovers=True)), audit, **keys)
    text, _ = campaign(project, "--seeds", "1..2", code=0)
    assert re.search(r"check:audit +accepted", text)
    assert 'unused: program { program = "gone" }' in text
    project.scenario(app(REGISTER.format(recovers=False)), audit, **keys)
    project.zabsim("run", "app.toml", code=1)


def test_accepting_a_failure_does_not_verify_a_fix(project):
    project.scenario(job("exit 1"))
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    project.scenario(job("exit 1"), accept=printed_entries(project.zabsim("explain", "saved")))
    assert "NOT FIXED" in project.zabsim("verify", "saved", "--with", "app.toml", code=1)


def test_explain_quotes_no_log_file_of_a_run_with_secrets(project):
    project.write(".env", "DB_PASSWORD=correct-horse\n")
    program = shell("echo ERROR login failed with $PASSWORD > app.log; exit 1",
                    environment={"PASSWORD": "{variable:DB_PASSWORD}"})
    project.scenario(program, variables={"DB_PASSWORD": {"dotenv": ".env"}})
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert "app.log of app has errors" in explanation and "horse" not in explanation


@pytest.mark.parametrize("program, keys, code", [
    (app(REGISTER.format(recovers=False)), {}, 1),
    (app(REGISTER.format(recovers=False), expect=[{"znode": "/{name}"}]), {}, 1),
    (app("run(lambda *_: fresh or sys.exit('gave up'))"), {}, 5),
    (app("run(lambda *_: print('up') if fresh else missing)", restart="1s",
         expect=[{"prints": "^up"}]), {"strict": True}, 5),
    (app("run(lambda zk, _: create(zk, '/' + name), 9999)", expect=[{"znode": "/{name}"}]), {}, 1),
])
def test_the_lines_that_explain_prints_accept_the_failure(project, program, keys, code):
    keys |= {"servers": 1, "fault": [EXPIRE]}
    project.scenario(program, **keys)
    project.zabsim("run", "app.toml", "--out", "saved", code=code)
    [entry] = printed_entries(project.zabsim("explain", "saved"))
    project.scenario(program, accept=[entry | {"when": "app lost power"}], **keys)
    project.zabsim("run", "app.toml", code=code)
    project.scenario(program, accept=[entry], **keys)
    report = json.loads(project.zabsim("run", "app.toml", "--json").splitlines()[0])
    assert report["verdict"] == "pass" and report["accepted"][0]["violations"] >= 1


def test_exceptions_before_the_same_last_line_are_different_causes(project):
    script = """
        [ $(($(busybox od -An -N1 -tu1 /dev/urandom) % 2)) = 0 ] && kind=Lease || kind=Index
        echo "shop.${kind}Exception: broken"
        for part in $(busybox seq 30); do echo "INFO stopped $part"; done
        echo "ERROR closed"; exit 1"""
    project.scenario(job(script))
    _, summary = campaign(project, "--seeds", "1..8", code=5)
    names = ["IndexException", "LeaseException"]
    start = "app exited with code 1: 'ERROR closed' after"
    assert sorted(causes(summary)) == [f"{start} {it}" for it in names]


@pytest.mark.parametrize("entry, problem", [
    ({"property": "program"}, "reason"),
    ({"property": "program", "reason": " "}, "`reason` of [[accept]] is empty"),
    ({"property": "program", "reason": "known", "after": "a pause"}, "after"),
])
def test_an_invalid_entry_is_rejected(project, entry, problem):
    project.scenario(job("true"), accept=[entry])
    assert problem in project.zabsim("run", "app.toml", code=2)


def test_explain_quotes_the_log_file_and_names_the_damaged_file(project):
    script = """echo "plugin not found" >&2; [ -e /data/layout ] || echo 3 >/data/layout
        read version </data/layout || { echo "ERROR empty layout" >>/data/app.log; exit 70; }"""
    power_loss = fault({"crash": "app", "unsynced": "lost"}, at=8, lasts=1)
    project.scenario(service(script), fault=[power_loss])
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert "app failed with exit code 70.\n" in explanation
    assert "emptied /data/layout" in explanation and "ERROR empty layout" in explanation


def test_a_long_crash_loop_is_traced_back_to_the_power_loss(project):
    script = "[ -e /data/v ] || echo 3 >/data/v; read v </data/v && exec sleep 999; exit 70"
    store = {"image": "./app.tar", "volumes": ["/data"], "command": ["sh", "-c", script]}
    keys = {"duration": "20s", "fault": [fault(POWER_LOSS, at=10, lasts=1)]}
    project.write("compose.yaml", json.dumps({"services": {"app": store}, "x-zabsim": keys}))
    project.zabsim("run", "compose.yaml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert "emptied /data/v" in explanation and 'when = "app lost power"' in explanation


def test_explain_follows_a_lost_item_to_a_host_that_crashed(project):
    items = {"submitted": r"put (?<item>\d)", "processed": r"got (?<item>\d)"}
    writer = service("echo put 1", name="writer", expect=[items])
    faults = [fault(KILL | {"crash": "store"}, lasts=1), fault({"pause": "writer"}, at=8, lasts=1)]
    project.scenario(writer, service("true", name="store"), fault=faults)
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    assert "store was killed" in project.zabsim("explain", "saved")
    project.zabsim("shrink", "saved", "--budget", "12")
    assert "The shrunk scenario fails without faults" in project.zabsim("explain", "saved")


def test_the_faults_after_a_lost_item_come_before_earlier_ones(project):
    items = {"submitted": r"put (?<item>\d)", "processed": r"got (?<item>\d)"}
    writer = service("sleep 9; echo put 1", name="writer", expect=[items]) | {"kind": "workload"}
    faults = [
        fault(KILL | {"crash": "early"}, at=1, lasts=1),
        fault({"pause": "store"}, at=8, lasts=3),
    ]
    others = [service("true", name=it) for it in ("early", "store")]
    project.scenario(writer, *others, job("true", name="reader", kind="check"), fault=faults)
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    explanation = project.zabsim("explain", "saved")
    assert 'when = "store was paused"' in explanation
    assert "was shut down" not in explanation


def test_explain_follows_a_lost_item_through_the_tree(project):
    text = """
        def step(zk, second):
            if second < 30:
                create(zk, f'/job-{second}', 0), print(f'put job-{second}')
                zk.call(DELETE, f'/job-{second}', -1), second == 7 or print(f'got job-{second}')
        run(step)"""
    items = {"submitted": "put (?<item>.+)", "processed": "got (?<item>.+)"}
    project.scenario(app(text, copies=1, expect=[items]), servers=1)
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    explanation = project.zabsim("explain", "saved")
    assert "app: delete /job-7 " in explanation and "/job-8" not in explanation


def test_explain_names_the_power_loss_of_a_failed_clients_server(project):
    store = shell("echo 1 > value; exec python3 -m http.server 80", name="store", restart="1s")
    connect = "import socket; socket.create_connection(('store', 80))"
    client = shell(f'sleep 3; python3 -c "{connect}"; sleep 5; exit 1')
    project.scenario(store, client, fault=[fault(POWER_LOSS | {"crash": "store"}, at=4, lasts=1)])
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    assert re.search("store loses power .*value", project.zabsim("explain", "saved"))


def test_explain_lists_the_request_and_the_write_before_an_exit(project):
    text = """
        def step(zk, second):
            if second == int(name[-1]) and not create(zk, '/setup', 0):
                sys.exit('cannot initialize')
        run(step)"""
    project.scenario(app(text), servers=1)
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert re.search("app-1: create /setup.*\n.*app-2: create /setup.*NodeExists", explanation)


def test_an_oversized_request_is_named(project):
    program = app("run(lambda zk, _: zk.call(SET, '/', 5000, bytes(5000), -1))", copies=1)
    project.scenario(program, servers=1, frame_bytes_max=4096)
    output = project.zabsim("run", "app.toml")
    assert re.search(r"setData / has 50\d\d bytes, and frame_bytes_max .* is 4096", output)


def test_explain_says_why_rebuilt_servers_refuse_a_client(project):
    program = app("""
        zk = Session(server)
        while True:
            try:
                zk.call(SET, '/', 0, -1)
                print('answered')
            except (OSError, EOFError):
                try:
                    zk.attach(server)
                except (OSError, EOFError):
                    pass
            time.sleep(0.5)""", copies=1, expect=[{"prints": "^answered", "every": "15s"}])
    wipe = fault({"wipe": "servers"}, at=6, lasts=1)
    project.scenario(program, servers=1, fault=[wipe], expect={"data_loss": True})
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    explanation = project.zabsim("explain", "saved")
    assert "The servers refuse app" in explanation and "contradict" not in explanation


def test_verify_recognizes_an_edited_line_and_notices_an_edited_scenario(project):
    source = "total = int('x', base=10)\n"
    program = app("", copies=1) | {"run": [*app("")["run"][:2], str(project.write("a.py", source))]}
    project.scenario(program)
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    project.write("a.py", source.replace("base=10", "10"))
    output = project.zabsim("verify", "saved", "--runs", "2", code=1)
    assert "NOT FIXED" in output and "have changed" not in output
    project.scenario(program | {"restart": "1s"})
    assert "pass --with app.toml" in project.zabsim("verify", "saved", "--runs", "2", code=1)


def test_verify_rejects_a_fix_that_covers_only_the_faults_of_one_run(project):
    source = """
        import os
        if os.path.exists('started') and not {is_fixed}:
            print('wrong')
        open('started', 'w').close()
        run(lambda zk, _: fresh or print('wrong'))"""
    file = project.directory / "a.py"

    def program(is_fixed):
        whole = app(source.format(is_fixed=is_fixed), copies=1, kind="service", restart="1s")
        file.write_text(whole["run"][3])
        run = [*whole["run"][:2], str(file), "{servers}"]
        return whole | {"run": run, "expect": [{"never_prints": "^wrong"}]}

    random = {"profile": "standard", "kinds": ["kill", "expire"]}
    project.scenario(program(False), servers=1, random=random)
    lines = project.zabsim("run", "app.toml", "--seeds", "1..8", "--json", code=1).splitlines()
    reports = [json.loads(it) for it in lines if it.startswith("{")]
    events = {it["seed"]: str(it.get("circumstances")) for it in reports}
    seed = next(seed for seed, it in events.items() if "killed" in it and "session" not in it)
    project.zabsim("run", "app.toml", "--seed", seed, "--out", "saved", code=1)
    project.zabsim("shrink", "saved", "--budget", "20")
    program(True)
    assert "recurs with a new seed" in project.zabsim("verify", "saved", "--runs", "8", code=1)


def test_a_lost_reply_is_called_a_lost_reply(project):
    program = app("run(lambda zk, _: zk.call(SET, '/', 0, -1) if fresh else sys.exit(1))", copies=1)
    project.scenario(program, servers=1, random={"profile": "standard", "kinds": ["lose-reply"]})
    assert "lost reply (" in project.zabsim("run", "app.toml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert "lost reply (" in explanation and "app got no reply to setData /" in explanation


def test_an_error_before_the_lost_session_is_not_the_trigger(project):
    text = """
        def step(zk, second):
            if fresh and second == 2:
                create(zk, '/members', 0), create(zk, '/members', 0), create(zk, '/members/' + name)
        run(step)"""
    harmless = fault({"pause": "app-2"}, at=1, lasts=1)
    project.scenario(app(text), servers=1, fault=[harmless, EXPIRE])
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    report = json.loads((project.directory / "saved/run.json").read_text())
    assert report["behavior"]["trigger"] == "app lost its session"


def test_explain_names_a_watch_that_a_busy_program_has_lost(project):
    text = """
        def step(zk, second):
            create(zk, '/feed', 0), zk.call(EXISTS, '/', False)
            if fresh:
                zk.call(EXISTS, '/feed', True), print('consumed')
        run(step)"""
    program = app(text, copies=1, expect=[{"prints": "^consumed", "every": "20s"}])
    project.scenario(program, servers=1, fault=[EXPIRE_ALL])
    project.zabsim("run", "app.toml", "--out", "saved", code=1)
    explanation = project.zabsim("explain", "saved")
    assert re.search("app has no watch on /feed.*its session expired", explanation)


def test_a_run_warns_if_an_accepted_exit_prevents_the_recovery_checks(project):
    accept = [{"property": "program", "when": "app lost its session", "reason": "known"}]
    project.scenario(app("run(lambda *_: fresh or sys.exit('gave up'))"), servers=1, fault=[EXPIRE],
                     accept=accept)
    assert "an accepted failure ended app" in project.zabsim("run", "app.toml")


def test_a_fault_that_the_program_had_long_survived_is_not_the_first_suspect(project):
    program = service("sleep 9; echo wrong", expect=[{"never_prints": "^wrong"}])
    faults = [fault(KILL, at=4, lasts=1), fault({"pause": "app"}, at=12, lasts=1)]
    project.scenario(program, duration="20s", fault=faults)
    _, summary = campaign(project, "--seeds", "1..1")
    assert [it["circumstance"] for it in causes(summary).values()] == ["app was paused"]


def test_explain_omits_the_connections_that_an_early_end_closes(project):
    body = """
def step(zk, second):
    if second == int(name[-1]):
        print('leads')
        if name == 'app-2':
            time.sleep(0.00001)
            print('resigns')
run(step)
"""
    claims = {"what": "leader", "from": "leads", "until": "resigns"}
    project.scenario(app(body, claims=claims), servers=1)
    _, summary = campaign(project, "--seeds", "1..1")
    explanation = project.zabsim("explain", f"found/{summary['failures'][0]['saved']}")
    assert "app-2 claims" in explanation and "loses its connection" not in explanation


@pytest.mark.parametrize(("connected_s", "is_listed"), [(0.1, True), (2, False)])
def test_a_disconnection_just_after_a_reconnection_is_a_circumstance(
    project, connected_s, is_listed
):
    source = f"""
    zk = Session(server)
    for seconds in [3, {connected_s}]:
        time.sleep(seconds)
        zk.detach()
        time.sleep(0.1)
        zk.attach(server)
    time.sleep(1)
    print('wrong')
    """
    project.scenario(app(source, copies=1, expect=[{"never_prints": "^wrong"}]), servers=1)
    output = project.zabsim("run", "app.toml", "--json", code=1)
    assert '"app lost its connection"' in output
    assert ("app lost its connection just after reconnecting" in output) == is_listed
