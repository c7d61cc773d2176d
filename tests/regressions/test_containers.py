"""The containers of a Compose file follow Docker's rules.

The sources are moby at b985e2313a (libnetwork/sandbox_dns_unix.go, restartmanager.go), the Compose
specification, and pid_namespaces(7).
"""

import itertools
import json
import subprocess

import pytest
from images import Entry, fault

KILL_APP = {"crash": "app", "unsynced": "kept"}


def compose(project, script, faults=(), others=None, top=None, **keys):
    """Write compose.yaml, whose service `app` runs a shell script."""
    command = ["sh", "-ec", script.replace("$", "$$")]
    services = {"app": {"image": "./app.tar", "command": command} | keys} | (others or {})
    extension = {"x-zabsim": {"duration": "30s", "fault": list(faults)}}
    project.write("compose.yaml", json.dumps({"services": services} | extension | (top or {})))


def run(project, script, **keys):
    compose(project, script, **keys)
    project.run_file("compose.yaml")
    return project.printed("app")


def idle(**keys):
    return {"image": "./app.tar", "command": "sleep 9999"} | keys


def attempt(command):
    return f"if ({command}) >/dev/null 2>&1; then echo yes; else echo no; fi"


def test_only_the_embedded_server_resolves_other_containers(project):
    script = "cat /etc/resolv.conf; grep -c db /etc/hosts || true; "
    script += attempt("busybox nslookup -type=a db 127.0.0.11")
    lines = run(project, script, others={"db": idle()})
    assert lines == ["nameserver 127.0.0.11", "options ndots:0", "0", "yes"]


@pytest.mark.parametrize(
    ("action", "resolves"), [({"crash": "db", "unsynced": "kept"}, "no"), ({"pause": "db"}, "yes")]
)
def test_a_stopped_container_has_no_name(project, action, resolves):
    lookup = attempt("busybox nslookup -type=a db")
    script, faults = f"{lookup}; sleep 3; {lookup}; sleep 5; {lookup}", [fault(action, lasts=4)]
    assert run(project, script, faults=faults, others={"db": idle()}) == ["yes", resolves, "yes"]


def test_separate_networks_hide_names_and_drop_packets(project):
    targets = ["db", "10.0.1.2", "proxy"]
    script = "; ".join(attempt(f"busybox ping -c1 -W1 {it}") for it in targets)
    others = {"db": idle(networks=["back"]), "proxy": idle(networks=["back", "front"])}
    top = {"networks": {"front": {}, "back": {}}}
    assert run(project, script, others=others, top=top, networks=["front"]) == ["no", "no", "yes"]
    assert run(project, script, others=others, top=top, networks=["back"]) == ["yes"] * 3


def test_etc_hosts_is_writable_until_the_next_start(project):
    script = "grep -c extra /etc/hosts || true; echo 127.0.0.1 extra >>/etc/hosts\n"
    script += "grep -c -e extra -e localhost /etc/hosts; sleep 9999"
    assert run(project, script, faults=[fault(KILL_APP)]) == ["0", "2"] * 2
    assert run(project, attempt("echo x >>/etc/hosts"), user="app") == ["no"]


def test_a_bind_replaces_a_generated_file(project):
    project.write("hosts", "10.9.9.9 legacy\n")
    assert run(project, "cat /etc/hosts", volumes=["./hosts:/etc/hosts"]) == ["10.9.9.9 legacy"]


CHANGES = ["echo x >>{}/a", "touch {}/new", "mkdir {}/new.d", "mv {0}/a {0}/b", "rm -f {0}/[ab]"]


def changes(directory):
    return "; ".join(attempt(it.format(directory)) for it in CHANGES)


def test_read_only_mounts_refuse_changes(project):
    project.write("conf/a", "old\n")
    script = f"{changes('/conf')}; {changes('/data')}; cat /conf/a"
    assert run(project, script, volumes=["./conf:/conf:ro"]) == ["no"] * 5 + ["yes"] * 5 + ["old"]
    keys = {"volumes": ["./conf:/conf"], "read_only": True, "tmpfs": "/run"}
    script = f"{changes('/conf')}; {changes('/data')}; {attempt('touch /run/a /dev/shm/a')}"
    assert run(project, script, **keys) == ["yes"] * 5 + ["no"] * 5 + ["yes"]


def test_permissions_apply_to_other_users_than_root(project):
    project.image({"srv/a": Entry("old", mode=0o600)})
    project.write("conf/a", "old\n")
    script = f"{attempt('cat /srv/a')}; {changes('/srv')}; {changes('/data')}; {changes('/conf')}"
    volumes = ["./conf:/conf"]
    assert run(project, script, user="app", volumes=volumes) == ["no"] * 6 + ["yes"] * 10
    assert run(project, script, volumes=volumes) == ["yes"] * 16


@pytest.mark.parametrize(("init", "delay"), [(False, 10), (True, 0)])
def test_process_one_ignores_a_signal_without_a_handler(project, init, delay):
    run(project, "echo up; exec sleep 9999", faults=[fault({"restart": "app"})], init=init)
    assert [round(at) for at, _ in project.timed()] == [0, 2 + delay]


def test_a_container_cannot_kill_its_first_process(project):
    run(project, "kill -9 1; kill -STOP 1; echo survived; sleep 9999; :")
    assert project.printed() == ["survived"]


def test_the_restart_delay_doubles_and_a_long_run_resets_it(project):
    script = (
        "echo . >>/count; echo up; case $(grep -c . /count) in 5) sleep 11;; 7) sleep 99;; esac"
    )
    lenient = {"x-zabsim": {"duration": "30s", "fault": [], "strict": False}}
    run(project, f"{script}; exit 1", restart="always", top=lenient)
    times = [at for at, _ in project.timed()]
    gaps = [round(later - earlier, 1) for earlier, later in itertools.pairwise(times)]
    assert gaps[:6] == [0.1, 0.2, 0.4, 0.8, 11.1, 0.2]


def test_a_restart_leaves_no_socket_in_time_wait(project):
    source = """#include <arpa/inet.h>
        #include <unistd.h>
        int main(void) {
            struct sockaddr_in any = {AF_INET, htons(7000)};
            int listener = socket(AF_INET, SOCK_STREAM, 0);
            if (bind(listener, (void *)&any, sizeof any) || listen(listener, 1)) return 1;
            write(1, "bound\\n", 6);
            for (;;) close(accept(listener, 0, 0));
        }"""
    project.write("listen.c", source)
    subprocess.run(["cc", "-w", "-static", "listen.c"], cwd=project.directory, check=True)
    project.image({"listen": project.directory / "a.out"})
    client = idle(command="sh -c 'sleep 1; sleep 0.5 | nc app 7000; sleep 9999'")
    lines = run(project, "exec /listen", faults=[fault(KILL_APP, at=3)], others={"client": client})
    assert lines == ["bound"] * 2


def test_runtimes_can_read_the_limits(project):
    script = (
        "cd /sys/fs/cgroup; cat memory.max cpu.max; grep -c cgroup2 /proc/self/mountinfo || true"
    )
    assert run(project, script) == ["max", "max 100000", "0"]
    assert run(project, script, mem_limit="1.5g", cpus=0.5) == ["1610612736", "50000 100000", "1"]
    deploy = {"resources": {"limits": {"memory": "64M", "cpus": "2"}}}
    assert run(project, script, mem_limit="1g", deploy=deploy)[:2] == ["67108864", "200000 100000"]


def test_a_variable_without_a_value_removes_the_images(project):
    project.image(Env=["MODE=image", "OTHER=image"])
    assert run(project, 'echo "${MODE-unset} $OTHER"', environment=["MODE"]) == ["unset image"]


def test_a_program_without_an_image_reaches_published_ports(project):
    client = ["/bin/busybox", "sh", "-c", "sleep 1; nc localhost 8080 </dev/null"]
    extension = {"fault": [], "program": [{"name": "test", "kind": "job", "run": client}]}
    compose(project, "nc -l -p 80 -e echo hello", ports=["8080:80"], top={"x-zabsim": extension})
    assert project.run_file("compose.yaml") == ["hello"]


def test_images_share_the_files_of_a_common_layer(project):
    project.image(name="other.tar", Env=["OTHER=1"])
    assert run(project, "stat -c %h /bin/busybox", others={"db": idle(image="./other.tar")}) == [
        "1"
    ]
    roots = project.directory.glob("cache/zabsim/images/*/root")
    copies = [copy for root in roots for copy in root.glob("bin/busybox")]
    assert len(copies) == 2
    assert copies[0].samefile(copies[1])
