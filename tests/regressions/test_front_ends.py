"""One table of cases, which the command, campaigns, Cargo, pytest, JUnit and Go decide alike."""

import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest
from front_ends import Campaign, Cargo, Command, Go, JUnit, Pytest, tool
from machine import descendants, wait_for

ENDLESS = "1..1000000000"
COMMIT = "000000000000002a" + "f" * 24
FORTY_TWO = r"(?i)seed[ =]+(42|0x0*2a)\b"

# The behavior, the ZABSIM_ variables, the outcome, and a pattern of the output. Each behavior
# declares three seeds. The error of Untested has the number of runs.
CASES = {
    "decimal seed": ("Fails", {"SEED": "42"}, "failed", FORTY_TWO),
    "hexadecimal seed": ("Fails", {"SEED": " 0x2a\n"}, "failed", FORTY_TWO),
    "commit as seed": ("Fails", {"SEED": COMMIT}, "failed", FORTY_TWO),
    "largest seed": ("Fails", {"SEED": str(2**64 - 1)}, "failed", "0xffffffffffffffff"),
    "seed before range": ("Fails", {"SEED": "42", "SEEDS": "1..2"}, "failed", FORTY_TWO),
    "invalid seed": ("Passes", {"SEED": "4x"}, "failed", 'invalid seed "4x"'),
    "range": ("Untested", {"SEEDS": "5..8"}, "failed", "in all 4 runs"),
    "Rust range": ("Untested", {"SEEDS": "0x1..=2"}, "failed", "in all 2 runs"),
    "empty range": ("Passes", {"SEEDS": "9..1"}, "failed", "9..1 is empty"),
    "empty variables": ("Untested", {"SEED": "", "FOR": ""}, "failed", "in all 3 runs"),
    "Go duration": ("Untested", {"SEEDS": "1..2", "FOR": "1h30m"}, "failed", "in all 2 runs"),
    "deadline ends a range": ("Passes", {"SEEDS": ENDLESS, "FOR": "1ms"}, "passed", ""),
    "deadline ends a search": ("Passes", {"FOR": "1.5s"}, "passed", ""),
    "first seed always runs": ("Fails", {"SEEDS": "42..", "FOR": "1ms"}, "failed", FORTY_TWO),
    "invalid deadline": ("Passes", {"FOR": "90"}, "failed", 'invalid duration "90"'),
    "all skipped": ("Skips", {}, "skipped", "no GPU"),
    "some skipped": ("MaySkip", {"SEEDS": "1..12"}, "passed", r"skipped \d+ of 12 seeds: .*no GPU"),
    "warning": ("Passes", {}, "passed", "in all 3 runs, no program connected"),
    "untested property": ("Untested", {}, "failed", r"in all 3 runs(,| of \S+) no claim was held"),
    "untested with one seed": ("Untested", {"SEED": "1"}, "passed", "no claim was held"),
}


@pytest.fixture(scope="module", params=[
    Command, Campaign, Cargo, Pytest, Go, pytest.param(JUnit, marks=pytest.mark.slow),
])
def front_end(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("front-end") / "project"
    return request.param(shutil.copytree(Path(__file__).with_name("behaviors"), directory))


def run(front_end, behavior, variables):
    process = front_end.start(behavior, variables)
    output = process.communicate()[0]
    return front_end.outcome(process.returncode, output), output


@pytest.mark.parametrize("case", CASES)
def test_case(front_end, case):
    behavior, variables, expected, pattern = CASES[case]
    outcome, output = run(front_end, behavior, variables)
    assert outcome == expected and re.search(pattern, output), output


@pytest.mark.parametrize("kind", [Command, Campaign])
def test_the_reports_of_hosts_count_for_the_set(kind, tmp_path):
    front_end = kind(shutil.copytree(Path(__file__).with_name("behaviors"), tmp_path / "project"))
    commands = [front_end.command("Remarks", {})]
    if kind is Campaign:
        zabsim, first = commands[0][0], "campaigns/001"
        commands += [[zabsim, "campaign", "--resume", "--out", first], [zabsim, "merge", first]]
    for command in commands:
        ended = subprocess.run(command, cwd=front_end.directory, capture_output=True, text=True)
        output = ended.stdout + ended.stderr
        assert ended.returncode == 6 and '"entered"' not in output, output
        for part in ['claim "lock" was never entered', "raised KeyError", "a host's warning"]:
            assert part in output, output


def test_a_search_fails_if_no_host_reaches_the_test(tmp_path):
    project = shutil.copytree(Path(__file__).with_name("behaviors"), tmp_path / "project")
    zabsim = Command(project).command("MayStart", {})[0]
    # The search begins only after a declared seed has passed, and half of the seeds do.
    for seed in range(1, 20):
        command = [zabsim, "test", "test.toml", "--events=1", f"--seeds={seed}", "--out=out",
                   "--hosts-report-progress"]
        with subprocess.Popen(command, cwd=project, env=os.environ | {"ZABSIM_FOR": "20s"},
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            events = process.stdout.read()
        if (project / "out/campaign").exists():
            break
    assert process.returncode == 1 and "never-started" in events and "Campaign " in events, events


def test_several_failures(front_end):
    outcome, output = run(front_end, "Fails", {"SEEDS": "42..53"})
    seeds = re.findall(r"seed (\d+)", output)
    # A campaign prints its failures in the order in which its workers find them.
    first = min(seeds) if isinstance(front_end, Campaign) else seeds[0]
    assert (outcome, first) == ("failed", "42"), output
    if front_end.keeps_going:
        assert "exit code 3" in output and "exit code 4" in output, output
    else:
        assert set(seeds) == {"42"}, output


def test_a_search_prints_its_failure_before_its_result(front_end):
    if front_end.keeps_going:
        pytest.skip("the tests of the command and of Cargo cover this")
    outcome, output = run(front_end, "Fails", {"SEEDS": "42..53"})
    found = re.search(r"zabsim: .*: found program: .*\nreproduce: (.*)", output)
    assert outcome == "failed" and found and found.end() < output.index("reproduce with"), output
    again = subprocess.run(
        ["sh", "-c", f'zabsim() {{ "$ZABSIM" "$@"; }}; {found[1]}'], capture_output=True, text=True)
    assert again.returncode == 5 and "seed 42" in again.stdout, again


def test_each_printed_entry_accepts_one_of_two_failures(front_end):
    variables = {"SEEDS": "42..47", "FOR": "1h"}
    for _ in range(2):
        outcome, output = run(front_end, "Accepts", variables)
        assert outcome == "failed", output
        if saved := re.search(r"zabsim explain (\S+)", output):
            output = tool(os.environ["ZABSIM"], "explain", saved[1], cwd=front_end.directory)
        entry = re.search(r"\[\[accept\]\]\n(?:.*\n)+?\s*reason = .*\n", output)
        assert entry, output
        with (front_end.directory / "accepted.toml").open("a") as file:
            file.write(entry[0])
    outcome, output = run(front_end, "Accepts", variables)
    assert outcome == "passed" and "TODO: explain" in output, output
    assert "matched no violation" not in output, output

    entries = front_end.directory / "accepted.toml"
    correct = entries.read_text()
    entries.write_text(correct.replace('"program"', '"progrem"'))
    outcome, output = run(front_end, "Accepts", variables)
    entries.write_text(correct)
    assert outcome == "failed" and "entry matched no violation: progrem" in output, output


def read_proc(pid, name):
    try:
        return Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_an_interruption_is_no_pass_and_leaves_no_process(front_end, number):
    def processes_with_a_host():
        pids = descendants(process.pid)
        return any(b"memfd:zabsim" in read_proc(it, "maps") for it in pids) and pids

    # The time limits only keep a failure from hanging the suite.
    process = front_end.start("Passes", {"SEEDS": ENDLESS, "FOR": "5m"})
    pids = wait_for(process, processes_with_a_host)
    process.send_signal(number)
    output = process.communicate()[0]
    assert front_end.outcome(process.returncode, output) == "failed", output
    for _ in range(6000):
        if not (pids := [it for it in pids if read_proc(it, "cmdline")]):
            break
        time.sleep(0.01)
    assert not pids
