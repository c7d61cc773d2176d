"""Writes the stacks of a program's threads and asyncio tasks to the descriptor OUTPUT.

zabsim runs this code in a new thread of the program, and defines INPUT and OUTPUT. It appends a
call of write_sections.
"""

from __future__ import annotations

import sys

# Importing `typing` would load many modules into the program.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType
    from typing import Any

# The remark of the thread that is writing the chosen line.
HELD = "(writes output)"
EXCEPTIONS_MAX = 8

# Take the frames first, because an import may let other threads run.
frames = sys._current_frames()
positions: dict[int, list[tuple[FrameType, int]]] = {}
for ident, innermost in frames.items():
    if innermost is not sys._getframe():
        positions[ident] = []
        frame: FrameType | None = innermost
        while frame is not None:
            positions[ident].insert(0, (frame, frame.f_lineno))
            frame = frame.f_back


def describe(title: str, stack: Iterable[tuple[FrameType, int]], remark: str = "") -> str:
    import traceback

    lines = traceback.StackSummary.extract(iter(stack)).format()
    lines += [f"  {remark}\n"] if remark else []
    return f"{title} (most recent call last):\n{''.join(lines)}\n"


def task_stack(task: Any) -> Iterator[tuple[FrameType, int]]:
    """Follow the chain of coroutines that a task awaits."""
    coroutine = task._coro
    while getattr(coroutine, "cr_frame", None) is not None:
        yield coroutine.cr_frame, coroutine.cr_frame.f_lineno
        coroutine = coroutine.cr_await


def held_exceptions(ident: int) -> Iterator[str]:
    """Format the exceptions in a thread's variables. Its line may report one of them.

    The one that the thread is handling gets the thread's remark.
    """
    import traceback

    # Python 3.10 added this function, and 3.12 replaced its tuples by exceptions.
    current = getattr(sys, "_current_exceptions", None)
    handled = current().get(ident) if current else None
    handled = handled[1] if isinstance(handled, tuple) else handled
    scopes = [frame.f_locals for frame, _ in reversed(positions[ident])]
    values = [] if handled is None else [handled]
    values += [value for scope in scopes for value in scope.values()]
    raised = {id(value): value for value in values if issubclass(type(value), BaseException)}
    for error in list(raised.values())[:EXCEPTIONS_MAX]:
        remark = HELD if error is handled else ""
        text = describe("Traceback", traceback.walk_tb(error.__traceback__), remark).rstrip()
        message = str(error).partition("\n")[0]
        yield f"{text}\n{type(error).__name__}: {message}\n\n"


def sections(remarks: dict[int, str]) -> Iterator[str]:
    held = []
    threading = sys.modules.get("threading")
    threads = threading.enumerate() if threading else []
    names = {thread.ident: thread.name for thread in threads}
    ids = {thread.ident: getattr(thread, "native_id", 0) for thread in threads}
    # A program that has not imported `threading` usually has only its main thread.
    main_id = sys.modules["posix"].getpid() if len(positions) == 1 else 0
    # Thread IDs are addresses that decrease, except for the main thread's.
    for ident in sorted(positions, key=lambda it: (names.get(it) != "MainThread", -it)):
        title = f'Thread "{names[ident]}"' if ident in names else "Thread"
        remark = remarks.get(ids.get(ident, main_id), "")
        yield describe(title, positions[ident], remark)
        held += [ident] if remark == HELD else []
    if "asyncio" in sys.modules:
        import gc

        for task in gc.get_objects():
            if issubclass(type(task), sys.modules["asyncio"].Task) and not task.done():
                yield describe(f'Task "{task.get_name()}"', task_stack(task))
    # Formatting an exception calls the program's code, which may block or fail.
    for ident in held:
        yield from held_exceptions(ident)


def write_sections(remarks: dict[int, str]) -> None:
    """`remarks` has the last line of a thread's stack, by its native ID."""
    with open(globals()["OUTPUT"], "w", buffering=1, encoding="utf-8", errors="replace") as output:
        output.writelines(sections(remarks))
