"""The JSON Schema agrees with the parser, and the completion script works."""

import json
import os
import re
import subprocess
import tomllib
from pathlib import Path

import jsonschema
import pytest

ROOT = Path(__file__).parents[2]
PROGRAM = '[[program]]\nname = "app"\nrun = ["true"]\n'


def zabsim(*arguments):
    command = [os.environ["ZABSIM"], *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def validator():
    schema = json.loads(zabsim("list", "schema").stdout)
    jsonschema.Draft7Validator.check_schema(schema)
    return jsonschema.Draft7Validator(schema)


def test_the_schema_accepts_every_scenario(validator):
    patterns = ["scenarios/**/*.toml", "examples/**/*.toml", "tests/data/**/scenario.toml"]
    files = {path: tomllib.loads(path.read_text()) for it in patterns for path in ROOT.glob(it)}
    scenarios = {path: content for path, content in files.items() if "name" in content}
    assert len(scenarios) > 200
    for path, content in scenarios.items():
        assert [error.message for error in validator.iter_errors(content)] == [], path


def test_the_schema_accepts_every_action(validator):
    actions = re.findall(r"^# (do = .*)", zabsim("list", "format").stdout, re.MULTILINE)
    assert len(actions) > 30
    for action in actions:
        validator.validate(tomllib.loads(f'name = "a"\n[[fault]]\nat = "1s"\n{action}'))


@pytest.mark.parametrize("table", [
    "", "[environment]", "[expect]", "[warm_up]", '[random]\nprofile = "standard"',
    '[server]\nrun = ["true"]', '[[workload]]\nkind = "mixed"', PROGRAM,
    PROGRAM + '[program.claims]\nwhat = "a"\nfrom = "a"', PROGRAM + "[program.hints]",
    '[[fault]]\nat = "1s"\ndo.heal = true', '[[op]]\nat = "1s"\nclient = 1\ndo.get = "/"',
])
def test_the_schema_has_the_keys_that_the_parser_allows(validator, tmp_path, table):
    def is_known(key):
        errors = list(validator.iter_errors(tomllib.loads(f"{text}{key} = 0")))
        errors += [inner for error in errors for inner in error.context]
        return all(error.validator != "additionalProperties" for error in errors)

    text = f'name = "a"\n{table}\n'
    (tmp_path / "a.toml").write_text(text + "unknown = 0")
    allowed = re.search("allowed: (.*)", zabsim("run", tmp_path / "a.toml").stderr)[1].split(", ")
    absent = [key for key in allowed if not re.search(rf"^{key}\b", text, re.MULTILINE)]
    assert [key for key in [*absent, "unknown"] if not is_known(key)] == ["unknown"]


@pytest.mark.parametrize("mistake", [
    'duration = "30"', "snap_retain = 1", '[[program]]\nname = "a"', PROGRAM + 'kind = "daemon"',
    '[[fault]]\nat = "1s"\ndo = { crash = "s1", by = "1s" }',
])
def test_the_schema_rejects_mistakes(validator, mistake):
    assert not validator.is_valid(tomllib.loads(f'name = "a"\n{mistake}'))


def test_bash_completes_options():
    script = zabsim("complete", "bash").stdout + """
        COMP_WORDS=(zabsim verify --no) COMP_CWORD=2
        _zabsim zabsim --no verify
        echo "${COMPREPLY[@]}"
    """
    assert subprocess.check_output(["bash"], input=script, text=True) == "--no-stretch\n"
