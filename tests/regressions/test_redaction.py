"""No result has a declared secret or a credential, wherever a program has put it."""

import json
import os
import shutil
import signal
import struct
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from images import job, without_image
from kazoo.client import KazooClient
from leaks import containing
from looping_app import EXPIRE_ALL
from test_behaviors import from_file, marked_line

MARKER = "qzmarker"
VARIABLES = {"API_TOKEN": f"{MARKER}Claim", "DB_PASSWORD": f"{MARKER}-declared7"}
# Each program sends the requests in a file, prints the lines of another, and then fails.
PYTHON = """
import os, socket, sys, time
def main():
    host, port = sys.argv[1].split(":")
    server = socket.create_connection((host, int(port)))
    for name in sys.argv[2:4]:
        server.sendall(open(name, "rb").read()), time.sleep(1)
    print(open(sys.argv[4]).read(), flush=True), time.sleep(3)
    password = "qzmarker-source1"
    raise OSError("no route to pg://app:qzmarkerThrown@db" + password[:0])  # faulty
main()
"""
JAVA = """
import java.nio.file.*;
public class App {
    public static void main(String[] args) throws Exception {
        var address = args[0].split(":");
        var server = new java.net.Socket(address[0], Integer.parseInt(address[1]));
        for (int i = 1; i < 3; i++) {
            server.getOutputStream().write(Files.readAllBytes(Path.of(args[i])));
            Thread.sleep(1000);
        }
        System.out.println(Files.readString(Path.of(args[3])));
        Thread.sleep(3000);
        final String clientSecret = "qzmarker-source1";
        throw new Exception("no route to pg://app:qzmarkerThrown@db"); // faulty
    }
}
"""
GO = """package main
import ("fmt"; "net"; "os"; "time")
func main() {
    server, _ := net.Dial("tcp", os.Args[1])
    for _, name := range os.Args[2:4] {
        frames, _ := os.ReadFile(name)
        server.Write(frames)
        time.Sleep(time.Second)
    }
    lines, _ := os.ReadFile(os.Args[4])
    fmt.Println(string(lines))
    time.Sleep(3 * time.Second)
    apiKey := "qzmarker-source1"
    panic("no route to pg://app:qzmarkerThrown@db" + apiKey[:0]) // faulty
}
"""
RUST = """
use std::{fs, io::Write, thread::sleep, time::Duration};
fn main() {
    let args = Vec::from_iter(std::env::args());
    let mut server = std::net::TcpStream::connect(&args[1]).unwrap();
    for name in &args[2..4] {
        server.write_all(&fs::read(name).unwrap()).unwrap();
        sleep(Duration::from_secs(1));
    }
    println!("{}", fs::read_to_string(&args[4]).unwrap());
    sleep(Duration::from_secs(3));
    const _PASSWORD: &str = "qzmarker-source1";
    panic!("no route to pg://app:qzmarkerThrown@db"); // faulty
}
"""
OUTPUT = f"""Authorization: Bearer {MARKER}Header
{json.dumps({"note": "x" * 170, "password": MARKER + "Json"})}
retrying with {MARKER}Header and {VARIABLES["DB_PASSWORD"]}
lease {VARIABLES["API_TOKEN"]} taken
lease pg://app:{MARKER}Lease@db taken"""


def compiled(project, language):
    """Return the command of the program in a language."""
    def build(name, code, *compiler):
        subprocess.run([*compiler, project.write(name, code)], cwd=project.directory, check=True)

    if language == "python":
        return [sys.executable, str(project.write("app.py", PYTHON))]
    if language == "java":
        build("App.java", JAVA, "javac")
        return [str(Path(shutil.which("java")).resolve()), "-cp", "{here}", "App"]
    if language == "go":
        build("app.go", GO, "go", "build", "-o", "app")
    else:
        build("app.rs", RUST, "rustc", "--edition=2024", "-g")
    return ["{here}/app"]


def sized(data):
    return struct.pack(">i", len(data)) + data


def requests():
    """Return requests that write secrets to the names and data of znodes, and read them."""
    acl = struct.pack(">ii", 1, 31) + sized(b"world") + sized(b"anyone")
    nodes = [
        (f"/{VARIABLES['API_TOKEN']}", VARIABLES["DB_PASSWORD"], 0),
        (f"/{VARIABLES['API_TOKEN']}/secret={MARKER}Name", "", 2),
        ("/yaml", f"user: app\npassword: {MARKER}Yaml\n", 0),
        ("/json", json.dumps({"database": "x" * 14, "password": MARKER + "Shortened" * 3}), 0),
    ]
    bodies = []
    for path, data, flags in nodes:
        name = sized(path.encode())
        bodies += [(1, name + sized(data.encode()) + acl + struct.pack(">i", flags))]
        bodies += [(4, name + b"\1"), (8, name + b"\1")]
    bodies += [(8, sized(nodes[0][0].encode()) + b"\0")]
    frames = [struct.pack(">ii", xid, op) + body for xid, (op, body) in enumerate(bodies, 1)]
    return b"".join(map(sized, frames))


@pytest.mark.parametrize("language", ["python", "java", "go", "rust"])
def test_no_result_has_a_planted_secret(project, language):
    handshake = struct.pack(">iqiq", 0, 0, 30_000, 0) + sized(bytes(16)) + b"\0"
    inputs = {"handshake": sized(handshake), "requests": requests(), "lines": OUTPUT.encode()}
    for name, data in inputs.items():
        (project.directory / name).write_bytes(data)
    project.variables = dict(VARIABLES)
    program = {
        "name": "app",
        "run": [*compiled(project, language), "{servers}", *[f"{{here}}/{x}" for x in inputs]],
        "environment": {name: f"{{variable:{name}}}" for name in VARIABLES},
        "claims": {"from": r"^lease (?<what>\S+) taken", "until": "released"},
    }
    program["environment"]["RUST_BACKTRACE"] = "1"
    variables = {name: {} for name in VARIABLES}
    project.scenario(program, servers=1, duration="8s", variables=variables)
    out = project.directory / "out"
    printed = project.zabsim("run", "app.toml", "--out", "out/run", "--trace", "--verbose", code=5)
    campaign = ["campaign", "app.toml", "--seeds", "1..1", "--jobs", "1", "--no-shrink"]
    printed += project.zabsim(*campaign, "--out", "out/night", code=5)
    assert "same: " in project.zabsim("replay", "out/run")

    project.variables = {}
    for command in ["explain", "logs", "report"]:
        printed += project.zabsim(command, "out/run")
    printed += project.zabsim("check", "out/run/history.jsonl")
    printed += project.zabsim("report", "out/night")
    project.zabsim("report", "out/night", "--format", "sqlite", "--out", "out/runs.db")
    assert MARKER not in printed
    assert "diverged" not in printed
    assert containing(MARKER, [x for x in out.rglob("*") if "hosts" not in x.parts]) == []
    assert "recording.json.gz" in containing("/***API_TOKEN***/secret=***", out.rglob("*"))
    faulty = marked_line(printed)
    assert '"no route to pg://app:***password***@db"' in faulty
    assert faulty.endswith("faulty")


def test_claims_with_different_secrets_stay_different(project):
    script = "echo lease db://a:qzmarker$(cat {here}/{name})@b taken; sleep 99"
    claims = {"from": r"^lease (?<what>\S+) taken", "until": "released"}
    project.scenario(without_image(job(script, kind="service", copies=2, claims=claims)))
    project.variables["PATH"] = os.environ["PATH"]
    project.write("app-1", "One")
    for second, code in [("Two", 0), ("One", 1)]:
        project.write("app-2", second)
        project.zabsim("run", "app.toml", "--out", second, code=code)
        project.zabsim("check", f"{second}/history.jsonl", code=code)
        assert containing(MARKER + second, (project.directory / second).iterdir()) == []


def test_an_unmasked_baseline_and_both_forms_of_an_entry_match(project):
    project.write("app.py", "import time\ntime.sleep(5)\nraise OSError('no pg://a:swordfish@db')")
    program = {"name": "app", "run": [sys.executable, "{here}/app.py"]}
    project.scenario(program)
    campaign = ["campaign", "app.toml", "--seeds", "1..1", "--jobs", "1", "--no-shrink", "--out"]
    project.zabsim(*campaign, "first", code=5)
    summary = (project.directory / "first/summary.json").read_text()
    (run,) = project.directory.glob("first/failures/*/run.json")
    masked = json.loads(run.read_text())["behavior"]["text"]
    assert "***password***" in masked
    assert "swordfish" not in summary
    project.write("earlier.json", summary.replace("***password***", "swordfish"))
    assert "none new" in project.zabsim(*campaign, "second", "--after", "earlier.json", code=5)
    for behavior in [masked, masked.replace("***password***", "swordfish")]:
        project.scenario(program, accept=[{"property": "program", "behavior": behavior,
                                           "reason": "known"}])
        assert "known" in project.zabsim("run", "app.toml")


def test_an_inferred_property_and_its_shrunk_failure_have_no_secret(project):
    source = """
        import os
        node = '/' + os.environ['API_TOKEN']
        run(lambda zk, second: second or fresh and create(zk, node))"""
    program = from_file(project, source, copies=1)
    program["environment"] = program["environment"] | {"API_TOKEN": "{variable:API_TOKEN}"}
    project.variables = dict(VARIABLES)
    project.scenario(program, servers=1, fault=[EXPIRE_ALL], variables={"API_TOKEN": {}})
    printed = project.zabsim("campaign", "app.toml", "--seeds", "1..1", "--out", "night", code=1)
    assert "did not create /***API_TOKEN*** again" in printed
    assert containing(MARKER, (project.directory / "night").rglob("*")) == []


def test_a_run_names_the_files_that_keep_a_credential(project):
    project.scenario(job("echo $URL", environment={"URL": f"pg://app:{MARKER}Literal@db"}))
    printed = project.zabsim("run", "app.toml", "--out", "saved")
    assert "remain in run.json, scenario.toml" in printed
    files = (project.directory / "saved").iterdir()
    assert containing(MARKER, files) == ["run.json", "scenario.toml"]


@contextmanager
def listening(project, *arguments):
    """Run `serve` or `record` on free ports, and yield the addresses for clients."""
    command = [*project.command, *arguments, "--port", "0", "--json"]
    with subprocess.Popen(command, cwd=project.directory, stdout=subprocess.PIPE) as process:
        try:
            yield json.loads(process.stdout.readline())["connect"]
        finally:
            process.send_signal(signal.SIGINT)
            process.communicate()


def test_only_the_inputs_of_external_clients_keep_their_credentials(project):
    def use(address, action):
        client = KazooClient(address, auth_data=[("digest", f"app:{MARKER}Login")])
        client.start()
        action(client)
        client.stop()

    url = f"pg://app:{MARKER}Url@db".encode()
    with listening(project, "serve", "--servers", "1", "--out", "out") as server:
        use(server, lambda client: client.create("/a", url))
        with listening(project, "record", "--to", server, "--out", "recorded.jsonl") as proxy:
            use(proxy, lambda client: (client.get("/a"), client.set("/a", url.title())))
    project.zabsim("report", "out")
    out = project.directory / "out"
    files = [*out.iterdir(), project.directory / "recorded.jsonl"]
    assert containing(MARKER, files) == ["inputs.jsonl"]
    assert json.loads((out / "run.json").read_text())["credentials_in"] == ["inputs.jsonl"]
    assert "same: " in project.zabsim("replay", "out")
    project.zabsim("check", "out/history.jsonl")
    project.zabsim("check", "recorded.jsonl")


@pytest.mark.parametrize("place", ["image", "mount", "written", "nowhere"])
def test_a_source_comes_from_the_file_that_the_container_had(project, place):
    code = "def connect():\n    db.open()\n"
    frame = 'File \\"/app/main.py\\", line 2, in connect'
    script = f'printf "Traceback (most recent call last):\\n  {frame}\\nOSError: no\\n" >&2; exit 1'
    project.write("app/main.py", "def connect():\n    unrelated()\n")
    project.write("mounted/main.py", code)
    in_image = code if place == "image" else "def connect():\n    replaced()\n"
    project.image({} if place == "nowhere" else {"app/main.py": in_image})
    files = {"/app": {"copy": "mounted"}} if place == "mount" else {}
    writes = f"echo '{code}' >/app/main.py; " if place == "written" else ""
    project.scenario(job(writes + script, files=files))
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    explanation = project.zabsim("explain", "saved")
    assert "unrelated()" not in explanation
    assert ("2 |     db.open()" in explanation) == (place != "nowhere")


def test_an_exception_does_not_quote_a_password_of_its_source(project):
    source = 'def main():\n    password = "Zq80xxKpL9"\n    int(password)\nmain()\n'
    project.write("main.py", source)
    project.scenario({"name": "app", "run": ["/usr/bin/python3", "-S", "{here}/main.py"]})
    campaign = ["campaign", "app.toml", "--seeds", "1..1", "--no-shrink", "--out", "found"]
    assert "Zq80" not in project.zabsim(*campaign, code=5)
    files = (path for path in (project.directory / "found").rglob("*") if path.is_file())
    leaks = [path.name for path in files if b"Zq80" in path.read_bytes()]
    assert set(leaks) <= {"bytecode.bin"}
