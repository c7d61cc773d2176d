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


def held_exceptions(stack: list[tuple[FrameType, int]]) -> Iterator[str]:
    """Format the exceptions in a thread's variables. Its line may report one of them."""
    import traceback

    values = [value for frame, _ in reversed(stack) for value in frame.f_locals.values()]
    raised = {id(value): value for value in values if issubclass(type(value), BaseException)}
    for error in list(raised.values())[:EXCEPTIONS_MAX]:
        text = describe("Traceback", traceback.walk_tb(error.__traceback__)).rstrip()
        yield f"{text}\n{traceback.format_exception_only(type(error), error)[-1]}\n"


def sections(remarks: dict[int, str]) -> Iterator[str]:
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
        if remark == HELD:
            yield from held_exceptions(positions[ident])
    if "asyncio" in sys.modules:
        import gc

        for task in gc.get_objects():
            if issubclass(type(task), sys.modules["asyncio"].Task) and not task.done():
                yield describe(f'Task "{task.get_name()}"', task_stack(task))


def write_sections(remarks: dict[int, str]) -> None:
    """`remarks` has the last line of a thread's stack, by its native ID."""
    with open(globals()["OUTPUT"], "w", encoding="utf-8", errors="replace") as output:
        output.writelines(sections(remarks))
