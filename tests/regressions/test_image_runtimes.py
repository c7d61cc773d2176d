"""Programs that bring their own C library can be run, preempted, debugged and replayed."""

import subprocess
from pathlib import Path

import pytest
from images import fault, job, libraries, service

APP = r"""
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
int counter;
void wait_for_work(void) { sleep(999); }
int main(int count, char **arguments, char **variables) {
    while (*variables) printf("%s\n", *variables++);
    pthread_t thread;
    pthread_create(&thread, 0, (void *)pause, 0);
    sleep(3);
    __atomic_fetch_add(&counter, 1, __ATOMIC_SEQ_CST);
    puts("awake");
    wait_for_work();
}
"""
LOOP = """import threading, time
def work():
    time.sleep(3)
    text = "Awake".lower()
    print(text)
thread = threading.Thread(target=work)
thread.start()
thread.join()
"""
MUSL = "/lib/ld-musl-x86_64.so.1"


@pytest.fixture(params=["cc", "musl-gcc"])
def dynamic(request, project, tmp_path):
    binary = tmp_path / "app"
    subprocess.run([request.param, "-g", project.write("app.c", APP), "-o", binary], check=True)
    needed = libraries(binary) if request.param == "cc" else {MUSL: Path(MUSL)}
    project.image({"app": binary} | needed)
    return job(run=["/app"], kind="service")


def test_a_dynamic_program_flushes_lines_and_gets_no_extra_variables(project, dynamic):
    assert project.run(dynamic) == [*project.run(job(run=["env"])), "awake"]


def test_a_dynamic_program_is_preempted(project, dynamic):
    project.run(dynamic, fault=[fault({"preempt": "app", "site": "app.c:12", "by": "2s"})])
    assert round(project.timed()[-1][0]) == 5


def test_native_stacks(project, dynamic):
    project.run(dynamic)
    assert "wait_for_work" in project.zabsim("debug", "saved", "--at", "5s")


def test_python_is_preempted_at_a_line(project):
    preempt = {"preempt": "app", "site": "main.py:4", "by": "2s"}
    project.run(project.python(LOOP), fault=[fault(preempt, at=0)])
    assert round(project.timed()[-1][0]) == 5


def test_python_stacks(project):
    project.run(project.python(LOOP))
    assert "main.py" in project.zabsim("debug", "saved", "--at", "1s")


def test_a_debug_command_runs_like_docker_exec(project):
    project.image(User="app", WorkingDir="/data", Env=["A=1"])
    project.run(service("sleep 2; echo new > a"))
    for at, text in ("1s", "old"), ("3s", "new"):
        command = ["sh", "-c", "echo $(cat a) $(id -u):$(id -g) $A $HOME"]
        output = project.zabsim("debug", "saved", "--at", at, "--", *command)
        assert f"{text} 70:71 1 /home/app" in output


def test_replay_names_a_changed_image(project):
    project.run(job("cat /data/a"))
    project.zabsim("replay", "saved")
    project.image({"data/a": "rebuilt\n"})
    assert "changed image: app" in project.zabsim("replay", "saved", code=4)
