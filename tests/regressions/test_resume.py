"""`--resume` refuses to mix the results of two versions of a program."""

import os
import shutil
import subprocess

import pytest
from images import PYTHON, job, without_image

RESUME = ["campaign", "--resume", "--out", "night"]


def start(project, program):
    """Run the first of a campaign's three seeds."""
    project.scenario(program)
    options = ["--seeds", "1..3", "--jobs", "1", "--for", "1ms", "--out", "night"]
    assert project.zabsim("campaign", "app.toml", *options).startswith("1 runs")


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
    assert "3 pass" in project.zabsim(*RESUME, "--for", "1h")


def test_a_rebuilt_image_is_named(project):
    start(project, job("true"))
    project.image({"new": "file"})
    assert 'app.tar"\n' in project.zabsim(*RESUME, "--for", "1h", code=2)
    (project.directory / "night/programs.json").unlink()
    assert "3 pass" in project.zabsim(*RESUME, "--for", "1h")


def test_a_moved_checkout_and_the_programs_own_writes_are_no_change(project):
    project.write("main.sh", 'cat "$1"; echo more >>"$1"')
    project.write("log", "")
    start(project, without_image(job(run=["sh", "{here}/main.sh", "{here}/log"])))
    project.directory = project.directory.rename(f"{project.directory}-moved")
    os.utime(project.directory / "main.sh", (1, 1))
    assert "3 pass" in project.zabsim(*RESUME, "--for", "1h")
    assert "have changed" not in (project.directory / "night/summary.txt").read_text()
