"""`start_date` sets the wall clocks, against which programs and servers verify certificates."""

import json
import shutil
import subprocess

import pytest
from images import fault, job, without_image
from raw_scenarios import run_app, script, servers, slow

OPENSSL = shutil.which("openssl")
PRINT_DATE = ["/bin/busybox", "date", "+%FT%R"]
HINT = "set `start_date`"
CONNECT_TWICE = """
    import ssl
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations("{here}/ca.pem")
    tls.load_cert_chain("{here}/app.pem")
    for _ in range(2):
        try:
            Session(server, tls).detach()
            print("accepted")
        except (OSError, EOFError):
            print("rejected")
        time.sleep(8)
"""
CA_SETTINGS = """[authority]
database = issued
rand_serial = yes
policy = subject
x509_extensions = extensions
[subject]
CN = supplied
[extensions]
subjectAltName = DNS:s1
"""


def openssl(project, arguments):
    return subprocess.check_output([OPENSSL, *arguments.split()], cwd=project.directory, text=True)


def issue(project, **periods):
    """Write ca.pem, server.pem and app.pem. Each is valid from 2020 to 2090 by default."""
    project.write("issued", "")
    for name in ["ca", "server", "app"]:
        start, end = periods.get(name, ("20200101000000", "20900101000000"))
        project.write("ca.cnf", CA_SETTINGS + "basicConstraints = CA:true" * (name == "ca"))
        openssl(project, f"req -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out csr")
        issuer = "-selfsign" if name == "ca" else "-cert ca.pem"
        certificate = openssl(
            project,
            f"ca -config ca.cnf -name authority -batch -notext -outdir . -md default -in csr "
            f"-keyfile ca.key {issuer} -startdate {start}Z -enddate {end}Z",
        )
        project.write(f"{name}.pem", certificate + (project.directory / f"{name}.key").read_text())


def connect_twice(project, **keys):
    """Return whether handshakes after about 0 and 8 seconds succeed, and the report."""
    project.scenario(script(CONNECT_TWICE, tls=".", require=["x509"]), servers=1, **keys)
    report = project.zabsim("run", "app.toml", "--out", "saved", "--force")
    return [line == "accepted" for line in project.printed()], " ".join(report.split())


def write_date_scenario(project, value):
    project.scenario(job(run=PRINT_DATE))
    project.write("dated.toml", f'extends = "app.toml"\nstart_date = {value}\n')


@pytest.mark.parametrize(
    ("value", "printed"),
    [
        ("2032-02-29", "2032-02-29T00:00"),
        ('"1980-01-01"', "1980-01-01T00:00"),
        ("2099-12-31T23:58:00.25Z", "2099-12-31T23:58"),
        ("2030-01-01 01:00:00+02:30", "2029-12-31T22:30"),
        ('"2030-06-01 12:30"', "2030-06-01T12:30"),
    ],
)
def test_spellings(project, value, printed):
    write_date_scenario(project, value)
    assert project.run_file("dated.toml") == [printed]
    project.zabsim("replay", "saved")


@pytest.mark.parametrize("value", ['"now"', '"2031-02-29"', "1969-12-31", "12:00:00", "2030"])
def test_invalid_dates(project, value):
    write_date_scenario(project, value)
    error = project.zabsim("run", "dated.toml", code=2)
    assert "dated.toml:2" in error and "such as 2027-03-01" in error


def test_compose(project):
    service = {"image": "./app.tar", "command": PRINT_DATE, "x-zabsim": {"kind": "job"}}
    services = json.dumps({"app": service})
    project.write("compose.yaml", f"services: {services}\nx-zabsim:\n  start_date: 2031-05-06\n")
    assert project.run_file("compose.yaml")[0] == "2031-05-06T00:00"


@pytest.mark.parametrize("release", ["built-in", slow("3.9.5")])
def test_servers_and_files_use_the_date(project, release):
    program = script("""
        import os
        session = Session(server)
        session.call(CREATE, "/node", "", OPEN_ACL, 0)
        session.send(EXISTS, "/node", False)
        open("file", "w").close()
        for seconds in int.from_bytes(session.read()[32:40], "big") / 1e3, os.path.getmtime("file"):
            print(time.strftime("%F", time.gmtime(seconds)))
    """)
    lines = run_app(project, program, start_date="2099-05-06", **servers(release))
    assert lines == ["2099-05-06"] * 2


def test_checkpoints_and_shrinking_keep_the_date(project):
    program = job("sleep 2; /bin/busybox date +%F; exit 1")
    project.scenario(program, start_date="2031-05-06", warm_up={"duration": "1s"})
    report = project.zabsim("run", "app.toml", "--seeds", "1..3", code=5)
    assert "2031-05-06" in report and "2026-" not in report
    project.zabsim("shrink", "app.toml")
    [minimal] = project.directory.glob("*-minimal.toml")
    assert 'start_date = "2031-05-06T00:00:00Z"' in minimal.read_text()


@pytest.mark.parametrize(("name", "owner"), [("app", "client"), ("server", "server")])
def test_a_certificate_expires_during_the_run(project, name, owner):
    issue(project, **{name: ("20200101000000", "20260101000005")})
    accepted, report = connect_twice(project)
    assert accepted == [True, False]
    assert f"{owner}'s certificate expired at 2026-01-01T00:00:05Z" in report


def test_a_server_uses_its_own_clock(project):
    issue(project, app=("20200101000000", "20260101001000"))
    accepted, _ = connect_twice(project, fault=[fault({"clock_jump": "s1", "by": "20m"})])
    assert accepted == [True, False]


@pytest.mark.parametrize("name", ["app", "server"])
def test_a_newer_certificate_needs_a_date(project, name):
    issue(project, **{name: ("20300101000000", "20310101000000")})
    accepted, report = connect_twice(project)
    assert accepted == [False, False] and "2030-01-01T00:00:00Z" in report and HINT in report
    accepted, report = connect_twice(project, start_date="2030-01-01")
    assert accepted == [True, True] and HINT not in report


@pytest.mark.parametrize("date", ["1980-01-01", "2099-12-31"])
def test_generated_certificates_are_valid_on_every_date(project, date):
    project.zabsim("certs", ".", "--client", "app")
    assert connect_twice(project, start_date=date)[0] == [True, True]


def test_init_accepts_a_certificate_that_was_just_issued(project):
    openssl(project, "req -x509 -newkey ed25519 -nodes -subj /CN=db -days 1 -keyout key -out new")
    certificate = str(project.directory / "new")
    verify = [OPENSSL, "verify", "-CAfile", certificate, certificate]
    report = project.error({"name": "app", "run": verify}, start_date="2020-01-01", code=5)
    assert HINT in " ".join(report.split())
    project.zabsim("init", "--out", "new.toml", "--", *verify)
    assert 'kind = "job"' in (project.directory / "new.toml").read_text()
    assert project.run_file("new.toml")[-1].endswith("OK")


def test_initial_files_have_the_starting_date(project):
    program = without_image(job("stat -c %y own /etc/hosts /tmp", files={"own": "text"}))
    assert [it[:10] for it in project.run(program, start_date="2031-05-06")] == ["2031-05-06"] * 3
