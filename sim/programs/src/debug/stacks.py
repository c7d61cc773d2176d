"""Writes the stacks of a program's threads and asyncio tasks to the descriptor OUTPUT.

zabsim runs this code in a new thread of the program, and defines INPUT and OUTPUT.
"""

from __future__ import annotations

import sys

# Importing `typing` would load many modules into the program.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType
    from typing import Any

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


def describe(title: str, stack: Iterable[tuple[FrameType, int]]) -> str:
    import traceback

    lines = traceback.StackSummary.extract(iter(stack)).format()
    return f"{title} (most recent call last):\n{''.join(lines)}\n"


def task_stack(task: Any) -> Iterator[tuple[FrameType, int]]:
    """Follow the chain of coroutines that a task awaits."""
    coroutine = task._coro
    while getattr(coroutine, "cr_frame", None) is not None:
        yield coroutine.cr_frame, coroutine.cr_frame.f_lineno
        coroutine = coroutine.cr_await


def sections() -> Iterator[str]:
    threading = sys.modules.get("threading")
    names = {thread.ident: thread.name for thread in threading.enumerate()} if threading else {}
    # Thread IDs are addresses that decrease, except for the main thread's.
    for ident in sorted(positions, key=lambda it: (names.get(it) != "MainThread", -it)):
        title = f'Thread "{names[ident]}"' if ident in names else "Thread"
        yield describe(title, positions[ident])
    if "asyncio" in sys.modules:
        import gc

        for task in gc.get_objects():
            if issubclass(type(task), sys.modules["asyncio"].Task) and not task.done():
                yield describe(f'Task "{task.get_name()}"', task_stack(task))


with open(globals()["OUTPUT"], "w", encoding="utf-8", errors="replace") as output:
    output.writelines(sections())
