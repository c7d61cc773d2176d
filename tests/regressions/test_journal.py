"""A campaign's results follow from its journal alone, and count skips as the driver does."""

import json
import shutil

import pytest
from images import HERE, job, without_image

CAMPAIGN = ["campaign", "app.toml", "--jobs=1", "--no-shrink"]
TABLES = ["coverage.json", "warnings.json", "insights.json"]
SKIP = "{ echo 'zabsim: skip no GPU'; exit 77; }"
HALF = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ]"


def read(project, name):
    return json.loads((project.directory / name).read_text())


def tables(project, campaign):
    return [read(project, f"{campaign}/{it}") for it in TABLES]


def remove_tables(project, campaign):
    for file in (project.directory / campaign).glob("*.json"):
        file.unlink()


@pytest.fixture
def whole(project):
    """Run a campaign that has coverage and warnings, and return its tables."""
    program = job("while sleep 3; do echo >>data; done", kind="service", logs=["app.log"])
    project.scenario(without_image(program), random={"profile": "standard"})
    project.zabsim(*CAMPAIGN, "--seeds=1..=6", "--for=1h30m", "--out=whole")
    coverage, warnings, _ = found = tables(project, "whole")
    assert "tried" in str(coverage) and "app.log" in str(warnings["runs"])
    return found


def test_the_tables_are_derived_from_the_journal(project, whole):
    remove_tables(project, "whole")
    project.zabsim("merge", "whole", "--out=merged")
    assert tables(project, "merged") == whole
    journal = project.directory / "whole/campaign.jsonl"
    journal.write_text("".join(journal.read_text().splitlines(keepends=True)[:4]))
    damaged = project.write("whole/coverage.json", "damaged")
    assert "move or delete it" in project.zabsim("campaign", "--resume", "--out=whole", code=2)
    damaged.unlink()
    project.zabsim("campaign", "--resume", "--out=whole")
    assert tables(project, "whole") == whole
    assert journal.read_text().count("wrote nothing to its log file") == 1


def test_overlapping_campaigns_keep_the_findings_of_duplicate_runs(project, whole):
    project.zabsim(*CAMPAIGN, "--seeds=3..6", "--out=part")
    project.zabsim("merge", "whole", "part", "--out=both")
    coverage, warnings, _ = tables(project, "both")
    assert coverage == whole[0]
    assert warnings["runs"] == whole[1]["runs"] + read(project, "part/warnings.json")["runs"]
    assert read(project, "both/summary.json")["verdicts"] == {"pass": 6}


def test_a_merge_moves_the_tables_of_schema_4_into_the_journal(project):
    shutil.copytree(HERE.parent / "data/released-4fdc47ab/programs", project.directory / "old")
    warnings = read(project, "old/warnings.json") | {"runs": ["app.toml, seed 3: a warning"]}
    project.write("old/warnings.json", json.dumps(warnings))
    project.zabsim("merge", "old", "--out=new", code=5)
    remove_tables(project, "new")
    for out, inputs in [("again", ["new"]), ("both", ["new", "old"])]:
        project.zabsim("merge", *inputs, "--out", out, "--after=old", "--allow-known")
        assert tables(project, out) == tables(project, "old")


def test_a_skip_is_counted_and_does_not_stop_a_campaign(project):
    project.scenario(without_image(job(f"{HALF} || {SKIP}")))
    project.zabsim(*CAMPAIGN, "--seeds=1..16", "--fail-fast", "--out=night")
    verdicts = read(project, "night/summary.json")["verdicts"]
    assert verdicts["pass"] + verdicts["skipped"] == 16
    warning = f"app.toml: skipped {verdicts['skipped']} of 16 seeds: no GPU"
    assert warning in read(project, "night/warnings.json")["untested"]


def test_a_campaign_of_only_skips_does_not_pass(project):
    project.scenario(without_image(job(SKIP)))
    text = project.zabsim(*CAMPAIGN, "--seeds=1..3", "--fail-fast", "--out=night", code=6)
    assert "in all 3 runs of app.toml: a host skipped the test: no GPU" in text
    assert 'errors="1"' in (project.directory / "night/junit.xml").read_text()
    project.zabsim("merge", "night", "--after=night", "--allow-known", code=6)
    project.zabsim("report", "night")


def test_a_skip_hides_no_failure_of_another_host(project):
    project.scenario(without_image(job(SKIP)), without_image(job("exit 1", name="other")))
    assert "2 crashed" in project.zabsim(*CAMPAIGN, "--seeds=1..2", "-v", code=5)
