"""Saved runs refer to variables instead of storing them, and have no secrets in their output."""

import json
import os
import shutil
import sys

import pytest
from images import job, without_image
from leaks import containing
from nights import SYSTEMS, Nights

MARKER = "qzmarker"
PASSWORD = f"{MARKER}dotenv"
EVERY_SOURCE = """
x-zabsim: {duration: 5s}
services:
  app:
    image: ./${IMAGE}.tar
    scale: ${COPIES}
    env_file: [app.env, {path: raw.env, format: raw}]
    environment: ["DB_PASSWORD=${DB_PASSWORD}", FROM_SHELL]
    secrets: [api, license]
    configs: [settings]
    healthcheck: {test: "test ${IN_HEALTH_CHECK}"}
    command: >
      sh -c 'sleep 2; cat /run/secrets/*; echo "$$TOKEN $$URL";
      echo "error: wrong password $$DB_PASSWORD"; exit 3' ${IN_COMMAND}
    x-zabsim: {environment: {EXTRA: "${IN_EXTENSION}"}}
configs:
  settings: {content: "value=${IN_CONFIG}"}
secrets:
  api: {environment: API}
  license: {file: ./license.txt}
"""


def use_every_source(project):
    names = ["FROM_SHELL", "API", "NESTED", "IN_COMMAND", "IN_CONFIG", "IN_EXTENSION"]
    project.variables = {name: MARKER + name.lower() for name in [*names, "IN_HEALTH_CHECK"]}
    project.write(".env", f"DB_PASSWORD={PASSWORD}\nIMAGE=app\nCOPIES=2\n")
    project.write("app.env", f"TOKEN={MARKER}envfile\nURL=db://app:${{NESTED}}@db\n")
    project.write("raw.env", f"RAW='{MARKER}raw$\n")
    project.write("license.txt", f"{MARKER}first\n{MARKER}second\n")
    project.write("compose.yaml", EVERY_SOURCE)


def compose(project, **service):
    services = {"app": {"image": "./app.tar"} | service}
    top = {"x-zabsim": {"duration": "3s", "fault": []}, "services": services}
    project.write("compose.yaml", json.dumps(top))


def save(project, scenario, *options, code):
    """Save a run with its trace and report, check that neither leaks, and return the output."""
    output = project.zabsim("run", scenario, "--out", "saved", "--trace", *options, code=code)
    project.zabsim("report", "saved")
    assert MARKER not in output
    assert containing(MARKER, (project.directory / "saved").iterdir()) == []
    assert "trace hash" in project.zabsim("replay", "saved")
    return output


def test_a_campaign_and_its_regression_have_no_secret(project):
    use_every_source(project)
    project.zabsim("campaign", "compose.yaml", "--seeds", "1..2", "--out", "night", code=5)
    project.zabsim("report", "night")
    project.zabsim("report", "night", "--format", "sqlite", "--out", "night/runs.db")
    failure = next((project.directory / "night/failures").iterdir())
    project.zabsim("adopt", failure, "--into", "night", "--name", "regression")
    files = list((project.directory / "night").rglob("*"))
    assert containing(MARKER, files) == []
    masked = containing("wrong password ***DB_PASSWORD***", files)
    assert {"report.html", "recording.json.gz", "campaign.jsonl"} <= set(masked)
    assert "trace hash" in project.zabsim("replay", failure)
    assert "***DB_PASSWORD***" in project.zabsim("run", "night/regression.toml", code=5)
    scenario = (failure / "scenario.toml").read_text()
    assert "app.tar" in scenario
    assert "copies = 2" in scenario


@pytest.mark.parametrize("system", SYSTEMS)
def test_the_templates_upload_no_secret(project, system):
    use_every_source(project)
    project.write("compose.yaml", EVERY_SOURCE.replace("sleep 2", "env >/data/a; sync; sleep 2"))
    files = {path.name: path for path in project.directory.iterdir()}
    files["coordination/app.toml"] = 'extends = "../compose.yaml"'
    nights = Nights(system, project.directory / "ci", files, project.variables)
    night = nights.run()
    assert "merge" in night.failed
    assert MARKER not in night.log
    assert containing(MARKER, night.uploaded) == []
    assert containing(MARKER, nights.directory.glob("**/hosts/**/a")) == ["a"]
    project.directory = nights.checkout
    failure = next((night.artifacts / "night/failures").iterdir())
    assert "wrong password ***DB_PASSWORD***" in project.zabsim("logs", failure)
    assert "trace hash" in project.zabsim("replay", failure)


def test_a_variable_that_disappears_is_no_verdict(project):
    project.write("app.env", "MODE=a")
    program = without_image(job("rm {here}/app.env", environment={"MODE": "{variable:MODE}"}))
    program["copy_on_write"] = False
    project.scenario(program, variables={"MODE": {"env_file": "app.env"}})
    error = project.zabsim("campaign", "app.toml", "--seeds", "1..2", "--jobs", "1", code=2)
    assert "the variable MODE is not set" in error


def test_only_commands_that_execute_need_the_variables(project):
    use_every_source(project)
    save(project, "compose.yaml", code=5)
    del project.variables["FROM_SHELL"]
    (project.directory / ".env").unlink()
    for command in ["replay", "shrink", "verify"]:
        error = project.zabsim(command, "saved", code=2)
        assert "the variable FROM_SHELL is not set" in error
        assert "the variable DB_PASSWORD is not set" in error
    for command in ["explain", "logs"]:
        assert "***DB_PASSWORD***" in project.zabsim(command, "saved")
    # The shell and .env can replace each other.
    project.variables["DB_PASSWORD"] = PASSWORD
    project.write(".env", f"FROM_SHELL={MARKER}from_shell")
    project.zabsim("replay", "saved")


def test_a_divergence_lists_the_variables(project):
    compose(project, command="sleep ${PAUSE}")
    project.variables["PAUSE"] = "1"
    project.run_file("compose.yaml")
    project.variables["PAUSE"] = "2"
    assert "may have changed: PAUSE" in project.zabsim("replay", "saved", code=4)


def test_another_checkout_supplies_its_own_files(project, tmp_path_factory):
    use_every_source(project)
    project.zabsim("run", "compose.yaml", "--out", "saved", code=5)
    project.directory = shutil.move(project.directory, tmp_path_factory.mktemp("other") / "clone")
    project.zabsim("replay", "saved")


def test_references_resolve_as_in_compose(project):
    project.variables = {"SHELL_VALUE": "shell", "BOTH": "shell"}
    project.write(".env", "BOTH=file\nWORDS=a 'b c' {name}\nFIRST=1\nBUILT=${FIRST}${SHELL_VALUE}")
    project.write("a.env", "LIST=a\nBOTH=own\nSHELL_VALUE")
    project.write("b.env", 'LIST=${LIST}:b:${EXPLICIT}:${BUILT}\nODD="{variable:BOTH} $$"')
    script = 'for it in "$$@" $$LIST $$BOTH $$SHELL_VALUE "$$ODD"; do echo "$$it"; done'
    compose(
        project,
        entrypoint=["sh", "-c", script, "sh"],
        command='${WORDS} "${WORDS}" $BOTH ${UNSET:-{here}} ${FIRST:+x$FIRST}',
        env_file=["a.env", "b.env"],
        environment={"EXPLICIT": "e${FIRST}"},
    )
    assert project.run_file("compose.yaml") == [
        *["a", "b c", "{name}", "a 'b c' {name}", "shell", "{here}", "x1"],
        *["a:b:e1:1shell", "own", "shell", "{variable:BOTH} $"],
    ]


@pytest.mark.parametrize(
    ("expectation", "code"),
    [
        ({"prints": "^login qz[a-z+]+$$"}, 0),
        ({"never_prints": "[*]"}, 0),
        ({"never_prints": "^login qz"}, 1),
        ({"never_prints": "login"}, 1),
        ({"never_prints": "${PASSWORD}"}, 1),
    ],
)
def test_masking_changes_no_verdict(project, expectation, code):
    project.variables["PASSWORD"] = PASSWORD + "+" + "long" * 60
    extension = {"x-zabsim": {"expect": [expectation]}}
    compose(project, command="sh -c 'echo login $PASSWORD'", **extension)
    save(project, "compose.yaml", code=code)
    assert ("never-prints" in project.zabsim("explain", "saved")) == bool(code)


@pytest.mark.parametrize(
    "script",
    [
        "printf qzmarker; sleep 1; printf 'dotenv\\n'",
        "printf %0190d%s 0 $PASSWORD",
        "echo app:$PASSWORD | busybox base64",
        'echo "{\\"note\\": \\"$PASSWORD\\"}" >$ANTITHESIS_SDK_LOCAL_OUTPUT',
        "echo $PASSWORD >>/data/log",
        "echo holds $PASSWORD",
    ],
)
def test_every_kind_of_output_is_masked(project, script):
    project.variables["PASSWORD"] = PASSWORD
    project.image({"main.sh": script})
    program = job("sh /main.sh; exit 1", environment={"PASSWORD": "{variable:PASSWORD}"})
    program |= {"logs": ["/data/log"], "claims": {"what": "lock", "from": "holds", "until": "done"}}
    project.scenario(program, variables={"PASSWORD": {}})
    save(project, "app.toml", code=5)
    assert "***PASSWORD***" in (project.directory / "saved/inputs.jsonl").read_text()


def test_a_literal_credential_is_masked_in_the_output(project):
    program = job("echo $API_KEY $MODE", environment={"API_KEY": PASSWORD, "MODE": "primary"})
    assert project.run(program) == ["***API_KEY*** primary"]
    project.zabsim("report", "saved")
    files = (project.directory / "saved").iterdir()
    assert containing(MARKER, files) == ["run.json", "scenario.toml"]
    project.scenario(program | {"run": ["sh", "-c", "exit 1"]}, seed=1)
    project.command = ["/bin/sh", "-c", '"$0" "$@" 2>&1', *project.command]
    assert "contains the values of: API_KEY" in project.zabsim("adopt", "app.toml")


def test_the_settings_in_files_are_masked(project):
    project.write("app.env", f"PASSWORD={MARKER}1\n")
    project.write("jaas.conf", f'Server {{ DigestLoginModule required user_a="{MARKER}2"; }};')
    project.write("declared", f'{{"value": "{MARKER}3"}}')
    project.write("template", "login {variable:TOKEN}\n")
    project.variables["TOKEN"] = f"{MARKER}4"
    files = {f"/{name}": {"copy": name} for name in ["app.env", "jaas.conf", "declared"]}
    files["/rendered"] = {"template": "template"}
    variables = {"TOKEN": {}, "WHOLE": {"file": "declared", "secret": True}}
    program = job(f"grep -ho 'qz[a-z0-9]*' {' '.join(files)}", files=files)
    names = ["PASSWORD", "user_a", "WHOLE", "TOKEN"]
    assert project.run(program, variables=variables) == [f"***{name}***" for name in names]


def test_campaigns_with_different_settings_do_not_mix(project):
    compose(project, command="sh -c 'exit $CODE' $PASSWORD")
    campaign = ["campaign", "compose.yaml", "--seeds", "1..2", "--no-shrink", "--out"]
    project.variables = {"CODE": "0", "PASSWORD": PASSWORD}
    project.zabsim(*campaign, "first", "--for", "1ms", "--jobs", "1")
    resume = ["campaign", "--resume", "--for", "1h", "--out", "first"]
    project.variables["CODE"] = "1"
    assert "CODE has changed" in project.zabsim(*resume, code=2)
    project.zabsim(*campaign, "second", code=5)
    project.variables = {"CODE": "0", "PASSWORD": "rotated"}
    project.zabsim(*resume)
    assert "2 crashed, 2 pass" in project.zabsim("merge", "first", "second", code=5)


def kazoo(project, script, **keys):
    project.variables = {"PASSWORD": PASSWORD, "PATH": os.environ["PATH"]}
    start = "import sys, kazoo.client; zk = kazoo.client.KazooClient(sys.argv[1]); zk.start()\n"
    run = [sys.executable, "-c", start + script, "{servers}", "{variable:PASSWORD}"]
    project.scenario(without_image(job(run=run)), servers=1, variables={"PASSWORD": {}}, **keys)


@pytest.mark.parametrize("is_real", [False, True])
def test_a_digest_login_works_without_storing_its_password(project, is_real):
    script = """
zk.create("/a", acl=[kazoo.security.make_digest_acl("app", sys.argv[2], all=True)])
zk.add_auth("digest", "app:wrong")
try:
    sys.exit(zk.get("/a"))
except kazoo.exceptions.NoAuthError:
    zk.add_auth("digest", "app:" + sys.argv[2])
zk.get("/a")
"""
    # A JVM prints these options at startup.
    options = {"JDK_JAVA_OPTIONS": "-Dkey.password={variable:PASSWORD}"}
    server = {"zookeeper": f"{os.environ['ZOOKEEPER_RELEASES']}/3.9.5", "environment": options}
    kazoo(project, script, **({"server": server} if is_real else {}))
    save(project, "app.toml", code=0)
    project.zabsim("check", "saved/history.jsonl")
    assert "diverged" not in project.zabsim("explain", "saved", "--execute")
    assert not is_real or "=***PASSWORD***" in (project.directory / "saved/s1.log").read_text()


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"A": "value"}, "name the source"),
        ({"B": {}}, "unknown variable"),
        ({"A": {"file": "a", "dotenv": "b"}}, "one source"),
        ({"A": {"file": "."}}, "not a regular file"),
        ({"A": {"env_file": "a", "with": {"B": "{variable:A}"}}}, "cycle"),
    ],
)
def test_an_invalid_variable_is_an_error(project, variables, message):
    assert message in project.error(job("echo {variable:A}"), variables=variables)
