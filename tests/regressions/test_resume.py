"""`--resume` refuses to mix the results of two versions of a program."""

import os
import re
import shutil
import subprocess

import machine
import pytest
from images import PYTHON, job, without_image

RESUME = ["campaign", "--resume", "--out", "night"]


def start(project, program, **keys):
    """Run the first of a campaign's three seeds."""
    project.scenario(program, **keys)
    options = ["--seeds", "1..3", "--jobs", "1", "--for", "1ms", "--out", "night"]
    assert " 1 run in " in project.zabsim("campaign", "app.toml", *options)


@pytest.mark.parametrize(("name", "keys"), [
    ("main.sh", {"run": ["sh", "{here}/main.sh"]}),
    ("main.sh", {"run": ["sh", "main.sh"], "files": {"main.sh": {"copy": "{here}/main.sh"}}}),
    ("library.py", {"run": [str(PYTHON), "-S", "{here}/main.py"]}),
    ("true", {"run": ["{here}/true"]}),
])
def test_a_changed_file_is_named(project, name, keys):
    project.write("main.sh", "true\n")
    project.write("main.py", "import library\n")
    subprocess.run([PYTHON, "-m", "py_compile", project.write("library.py", "")], check=True)
    shutil.copy("/bin/true", project.directory)
    start(project, without_image(job(**keys)))
    file = project.directory / name
    original = file.read_bytes()
    file.write_bytes(original + b"\n")
    assert f'started: "./{name}"\n' in project.zabsim(*RESUME, "--for", "1h", code=2)
    file.write_bytes(original)
    assert "no failure in 3 runs" in project.zabsim(*RESUME, "--for", "1h")


def test_a_rebuilt_image_is_named(project):
    start(project, job("true"))
    project.image({"new": "file"})
    assert 'app.tar"\n' in project.zabsim(*RESUME, "--for", "1h", code=2)
    project.image()
    assert "no failure in 3 runs" in project.zabsim(*RESUME, "--for", "1h")


def test_an_executable_that_a_variable_names_is_compared(project):
    for name in ["old", "new"]:
        (project.directory / name).mkdir()
        shutil.copy("/bin/true", project.directory / name / "tool")
    project.variables = {"TOOL": "tool", "PATH": str(project.directory / "old")}
    start(project, without_image(job(run=["{variable:TOOL}"])), variables={"TOOL": {}})
    project.variables["PATH"] = str(project.directory / "new")
    assert '"./old/tool"' in project.zabsim(*RESUME, "--for", "1h", code=2)


def test_a_change_during_a_campaign_is_a_warning_of_its_merge(project):
    project.write("main.sh", "true\n")
    project.scenario(without_image(job(run=["sh", "{here}/main.sh"])))
    campaign = machine.start(project, "campaign", "app.toml", "--jobs=1", "--for=1h", "--out=night")
    journal = project.directory / "night/campaign.jsonl"
    machine.wait_for(campaign, lambda: journal.exists() and journal.read_text().count("\n") > 1)
    project.write("main.sh", "true; true\n")
    campaign.terminate()
    campaign.communicate(timeout=300)
    project.zabsim("merge", "night", "--out", "merged")
    texts = [(project.directory / it / "summary.txt").read_text() for it in ["night", "merged"]]
    assert all('started: "./main.sh"' in it for it in texts)
    assert len({it.split(" runs in ")[0] for it in texts}) == 1


def test_a_moved_checkout_and_the_programs_own_writes_are_no_change(project):
    project.write("main.sh", 'cat "$1"; echo more >>"$1"')
    project.write("log", "")
    start(project, without_image(job(run=["sh", "{here}/main.sh", "{here}/log"])))
    project.directory = project.directory.rename(f"{project.directory}-moved")
    os.utime(project.directory / "main.sh", (1, 1))
    assert "no failure in 3 runs" in project.zabsim(*RESUME, "--for", "1h")
    assert "have changed" not in (project.directory / "night/summary.txt").read_text()


def test_only_the_default_time_limit_waits_for_a_cycle_of_fault_kinds(project):
    program = {"name": "app", "image": "./app.tar", "run": ["sleep", "999"], "restart": "1s"}
    project.scenario(program, random={"profile": "standard"})
    result = project.zabsim("campaign", "app.toml", "--for", "1ms", "--jobs", "1", "--out", "night")
    assert "no failure in 1 run, but a cycle of fault kinds takes 11 seeds" in result
    # Turn it into a default campaign whose first run has used up the minute.
    journal = project.directory / "night/campaign.jsonl"
    text = journal.read_text().replace('"for_ms":1,', '"for_ms":60000,')
    journal.write_text(re.sub(r'"at_ms":\d+', '"at_ms":61000', text))
    assert "no failure in 11 runs\n" in project.zabsim("campaign", "--resume", "--out", "night")
