"""An unsupported call makes a failure undecided only if the program did not continue without it."""

import pytest
from images import job, without_image

CRASHED, UNDECIDED = 5, 6
PRELUDE = """import ctypes, os, select, socket, threading
call = ctypes.CDLL(None, use_errno=True).syscall
open('state', 'w').close()
"""
IO_URING, RAW_SOCKET = "call(425, 8, 0)", "call(41, 2, 3, 1)"
PROBES = {
    "io_uring_setup": IO_URING,
    "io_setup": "call(206, 8, 0)",
    "perf_event_open": "call(298, 0, 0, 0, 0, 0)",
    "socket family": "call(41, 40, 1, 0)",
}


def fail_after(project, script, code):
    files = {"main.py": f"{PRELUDE}{script}\nraise ValueError('bad state')"}
    program = job(run=["python3", "-S", "main.py"], files=files)
    return project.error(without_image(program), code=code)


@pytest.mark.parametrize("name", PROBES)
def test_only_a_needed_call_takes_the_blame(project, name):
    assert f"after it used {name}" in fail_after(project, PROBES[name], UNDECIDED)
    assert "bad state" in fail_after(project, f"{PROBES[name]}; open('state')", CRASHED)


@pytest.mark.parametrize(
    ("script", "code"),
    [
        (f"{IO_URING}; select.epoll()", CRASHED),
        (f"{IO_URING}; select.poll().poll(1)", CRASHED),
        (f"{IO_URING}; print('no io_uring', flush=True); select.epoll()", CRASHED),
        (f"if not os.fork(): {IO_URING}; os._exit(0)\nos.wait()", CRASHED),
        ("call(316, -100, b'state', -100, b'new', 2); os.rename('state', 'new')", CRASHED),
        (f"{IO_URING}; select.epoll(); {IO_URING}", UNDECIDED),
        (f"{IO_URING}; select.epoll(); raise OSError(os.strerror(38))", UNDECIDED),
        (f"{IO_URING}; open('log', 'a').write('no ring')", UNDECIDED),
        (f"{IO_URING}; threading.Thread(target=select.epoll).start()", UNDECIDED),
        (f"{RAW_SOCKET}; {IO_URING}; select.epoll()", UNDECIDED),
        (f"{RAW_SOCKET}; socket.socket().connect_ex(('127.0.0.1', 7))", CRASHED),
        (f"{RAW_SOCKET}; socket.socket().connect_ex(('127.0.0.1', 80))", UNDECIDED),
    ],
)
def test_what_counts_as_a_fallback(project, script, code):
    fail_after(project, script, code)
