"""Count the seeds that find each of the six classic races, in each language."""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

import common

SOURCES = common.HERE / "classic"
LANGUAGES = ["c", "go", "rust", "java", "python"]
RACES = ["check-then-act", "lost-update", "atomic-get-set", "torn-pair", "system-call-inside",
         "lock-order"]
# Go and Rust compile the lost update to one instruction, which no preemption can split.
RACES_REQUIRED = 5


def build(language: str, directory: Path) -> list[str]:
    """Build the program into `directory`, and return the command that runs it."""
    executable = directory / "races"
    match language:
        case "c":
            common.execute("cc", "-O1", "-g", "-pthread", "-o", executable, SOURCES / "races.c")
        case "go":
            common.execute("go", "build", "-o", executable, SOURCES / "races.go")
        case "rust":
            common.execute("rustc", "-O", "-o", executable, SOURCES / "races.rs")
        case "java":
            common.compile_java(SOURCES / "Races.java", directory)
            return ["java", "-cp", "{here}", "Races"]
        case "python":
            (directory / "races.py").write_bytes((SOURCES / "races.py").read_bytes())
            return ["python3", "{here}/races.py"]
    return ["{here}/races"]


def count_divergences(zabsim: Path, scenario: Path, seeds: range) -> int:
    """Run seeds from a checkpoint among preemptions, and count those that differ without it."""
    branched = scenario.with_name("branched.toml")
    branched.write_text(scenario.read_text() + '\n[[branch]]\nat = "2ms"\nparent_seed = 2\n')
    with tempfile.TemporaryDirectory() as out:
        result = subprocess.run(
            [zabsim, "campaign", branched.name, "--seeds", f"{seeds[0]}..{seeds[-1]}", "--json",
             "--recheck", "100%", "--no-shrink", "--out", Path(out, "campaign")],
            cwd=scenario.parent, capture_output=True, text=True)
    summary = json.loads(result.stdout or "{}")
    if summary.get("rechecked") != len(seeds):
        raise common.MeasurementError(f"the campaign of {branched} failed:\n{result.stderr}")
    return int(summary["verdicts"].get("diverged", 0))


def measure(zabsim: Path, language: str, seeds: range, corrected_seeds: range) -> bool:
    """Print one language's results. Return whether it found enough races and no false alarm."""
    directory = common.work_directory("classic", language)
    command = build(language, directory)
    racy = common.write_job(directory, "racy", command)
    runs = common.simulate(zabsim, racy, seeds)
    print(f"{language}: seeds out of {len(seeds)}")
    for race in RACES:
        print(f"  {race:20}{common.describe_seeds([run for run in runs if race in run.found()])}")
    if others := [run for run in runs if run.verdict != "pass" and not run.found()]:
        print(f"  {'other failures':20}{common.describe_seeds(others)}")
    divergences = count_divergences(zabsim, racy, seeds)
    print(f"  from a checkpoint: {divergences} of {len(seeds)} did not reproduce", flush=True)

    scenario = common.write_job(directory, "corrected", [*command, "corrected"])
    alarms = [run for run in common.simulate(zabsim, scenario, corrected_seeds)
              if run.verdict != "pass"]
    print(f"  corrected version: failed {common.describe_seeds(alarms)} of {len(corrected_seeds)}",
          flush=True)

    found = len({race for run in runs for race in run.found()})
    if found < RACES_REQUIRED:
        print(f"error: found {found} races in {language}, expected at least {RACES_REQUIRED}",
              file=sys.stderr)
    if alarms:
        print(f"error: the corrected {language} version failed\nhint: in {directory}, run "
              f"`zabsim run {scenario.name} --seed {alarms[0].seed}`", file=sys.stderr)
    return found >= RACES_REQUIRED and not alarms and not divergences
