"""An image's settings, and the keys that override them, work as in Docker."""

from pathlib import Path

import pytest
from images import KILL, fault, job, service

IDS = "$(id -u) $(id -G) $HOME"


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, "entry {name}"),
        ({"run": ["{name}"]}, "entry app"),
        ({"entrypoint": ["busybox", "echo", "other"]}, "other"),
        ({"entrypoint": [], "run": ["cat", "/data/a"]}, "old"),
    ],
)
def test_the_command(project, keys, expected):
    project.image({"start": '#!/bin/sh\necho entry "$@"'}, Entrypoint=["/start"], Cmd=["{name}"])
    assert project.run(job(**keys)) == [expected]


@pytest.mark.parametrize(
    ("config", "keys", "words", "expected"),
    [
        ({}, {}, f"{IDS} $PWD $HOSTNAME", "0 0 /root / app"),
        ({"Env": ["A=1=", "B=2"]}, {"environment": {"B": "3"}}, "$A $B", "1= 3"),
        ({"Env": ["HOME=/x", "PATH=/bin"]}, {}, "$HOME $PATH", "/x /bin"),
        ({"User": "app"}, {}, IDS, "70 71 50 /home/app"),
        ({"User": "app"}, {"user": 0}, IDS, "0 0 /root"),
        ({}, {"user": "app:staff"}, IDS, "70 50 /home/app"),
        ({}, {"user": 1234}, IDS, "1234 0 /"),
        ({}, {"user": "5:6"}, "$(touch /tmp/a; stat -c %u:%g /tmp/a)", "5:6"),
        ({"WorkingDir": "/data"}, {}, "$PWD", "/data"),
        ({"WorkingDir": "/data"}, {"working_directory": "/new/one"}, "$PWD", "/new/one"),
        ({}, {"hostname": "n{host.index}"}, "$HOSTNAME $(hostname; cat /etc/hostname)", "n1 n1 n1"),
        ({}, {"hostname": "node"}, "$(grep -cw node /etc/hosts)", "1"),
        ({}, {"files": {"/data/a": "{name}", "/x/y": "!"}}, "$(cat /data/a /x/y)", "app!"),
    ],
)
def test_the_process(project, config, keys, words, expected):
    project.image(**config)
    assert project.run(job(f"echo {words}", **keys)) == [expected]


@pytest.mark.parametrize(
    ("config", "keys", "expected"),
    [
        ({}, {}, "TERM"),
        ({"StopSignal": "SIGUSR1"}, {}, "USR1"),
        ({"StopSignal": "SIGUSR1"}, {"stop_signal": "SIGINT"}, "INT"),
    ],
)
def test_the_stop_signal(project, config, keys, expected):
    project.image(**config)
    script = 'for it in TERM USR1 INT; do trap "echo $it; exit 0" $it; done'
    assert project.run(service(script, **keys), fault=[fault({"restart": "app"})]) == [expected]


def test_setup_runs_once_per_disk(project):
    program = service("xargs < /data/a", setup=["sh", "-c", "echo setup >> /data/a"])
    faults = [fault(KILL, 2, 1), fault({"wipe": "app"}, 5)]
    assert project.run(program, fault=faults) == ["old setup"] * 3


@pytest.mark.parametrize("volumes", [[], ["/data"]])
@pytest.mark.parametrize("log", ["/data/a", "/data/new.log", "new.log"])
def test_logs_count_as_output(project, log, volumes):
    keys = {"logs": [log], "volumes": volumes, "working_directory": "/data"}
    project.run(service(f"echo logged >> {log}", ready={"line": "logged"}, **keys))


@pytest.mark.parametrize(
    ("volumes", "first", "second"),
    [
        (["/data"], "a sub b", "a app-1 sub app-1 b"),
        (["shared:/data"], "a sub b", "a app-1 app-2 sub app-1 app-2 b"),
        (["tmpfs:/data/sub"], "a sub", "a app-1 sub"),
        (["/data/sub", "shared:/data"], "a sub b", "a app-1 app-2 sub app-1 b"),
        (["/data", "shared:/data/sub"], "a sub b", "a app-1 sub app-1 app-2 b"),
        (["tmpfs:/data", "/data/sub"], "sub b", "sub app-1 b"),
        (["/data", "tmpfs:/data/sub"], "a sub", "a app-1 sub"),
    ],
)
def test_volumes(project, volumes, first, second):
    script = "cd /data; echo $(ls; ls sub); sleep 1; touch $HOSTNAME sub/$HOSTNAME"
    project.run(service(script, copies=2, volumes=volumes), fault=[fault({"restart": "app-1"})])
    assert project.printed("app-1") == [first, second]


@pytest.mark.parametrize("volume", ["/data", "shared:/data"])
@pytest.mark.parametrize("bind", ["/data", "/data/sub"])
def test_a_volume_starts_with_a_bind(project, volume, bind):
    source = project.write("source/c", "bound\n")
    script = f"xargs < {bind}/c; echo new >> {bind}/c"
    program = service(script, volumes=[volume], files={bind: {"copy": "source"}})
    assert project.run(program, fault=[fault(KILL)]) == ["bound", "bound new"]
    assert source.read_text() == "bound\n"


def test_health_checks_and_polls_need_no_shell(project):
    project.image(base={"busybox": Path("/bin/busybox")})
    poll = {"run": ["/busybox", "cat", "/role"], "every": "1s"}
    program = job(
        kind="service",
        run=["/busybox", "sh", "-c", "/busybox sleep 3; echo leader > /role; /busybox sleep 999"],
        ready=poll,
        claims={"what": "role", "from": "leader", "poll": poll, "within": "5s"},
    )
    project.run(program, job(name="next", after=["app"], run=["/busybox", "echo", "started"]))
    assert 3 <= project.timed("next")[0][0] < 5


def test_a_health_check_that_hangs_is_repeated(project):
    check = ["sh", "-c", "test -e /tried || (touch /tried; sleep 999)"]
    program = service("true", ready={"run": check, "every": "1s", "timeout": "2s"})
    project.run(program, job("echo started", name="next", after=["app"]))
    assert 2 <= project.timed("next")[0][0] < 5


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"image": "./missing.tar"}, "missing.tar"),
        ({"image": "./app.toml"}, "app.toml"),
        ({"entrypoint": []}, "no command"),
        ({"stop_signal": "SIGNONE"}, "unknown signal"),
        ({"volumes": ["data"]}, "invalid path"),
        ({"files": {"a": ""}}, "absolute path"),
        ({"files": {"/a": {"copy": "missing"}}}, "missing"),
    ],
    ids=str,
)
def test_errors(project, keys, message):
    project.image(Cmd=["id"])
    assert message in project.error(job(**keys))


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"run": ["/usr/bin/python3"]}, "/usr/bin/python3"),
        ({"run": ["/data/a"]}, "/data/a"),
        ({"run": ["/script"]}, "/script: the image lacks its interpreter"),
        ({"run": ["/dynamic"]}, "/dynamic: the image lacks its interpreter"),
        ({"user": "ghost"}, "ghost"),
        ({"user": "app:ghosts"}, "ghosts"),
        ({"working_directory": "/data/a"}, "/data/a"),
        ({"volumes": ["/data/a"]}, "/data/a"),
    ],
    ids=str,
)
def test_failures_to_start(project, keys, message):
    project.image({"script": "#!/bin/bash\n", "dynamic": Path("/bin/true")}, Cmd=["id"])
    assert message in project.error(job(**keys), code=5)


def test_a_volume_below_a_bind_starts_with_the_files_of_the_image(project):
    project.write("source/sub/c", "")
    program = job("ls /data/sub", volumes=["/data/sub"], files={"/data": {"copy": "source"}})
    assert project.run(program) == ["b"]


def test_the_first_image_with_files_fills_a_shared_volume(project):
    first = service("sleep 2; ls /empty", name="first", volumes=["shared:/empty"])
    assert project.run(first, job("true", volumes=["shared:/data/sub"], after=["first"])) == ["b"]


def test_a_bind_in_a_shared_volume_is_private(project):
    for copy in "12":
        project.write(copy, copy)
    files = {"/data/id": {"copy": "{host.index}"}}
    project.run(job("sleep 1; cat /data/id", copies=2, volumes=["shared:/data"], files=files))
    assert [project.printed(f"app-{copy}") for copy in "12"] == [["1"], ["2"]]


def test_common_steps_of_entrypoints(project):
    script = """nc -l -p 80 & sleep 3; busybox chroot / busybox netstat -ltn | grep -c :80
        (echo ruok; sleep 1) | nc s1 2181"""
    assert project.run(job(script), servers=1) == ["1", "imok"]
