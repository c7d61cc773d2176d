"""Writes the stacks of a program's threads and asyncio tasks to the descriptor OUTPUT.

zabsim runs this code in a new thread of the program, and defines INPUT and OUTPUT.
"""

import sys

# Take the frames first, because an import may let other threads run.
frames = sys._current_frames()
positions = {}
for ident, innermost in frames.items():
    if innermost is not sys._getframe():
        positions[ident] = []
        frame = innermost
        while frame is not None:
            positions[ident].insert(0, (frame, frame.f_lineno))
            frame = frame.f_back


def describe(title, stack):
    import traceback

    lines = traceback.StackSummary.extract(iter(stack)).format()
    return "{} (most recent call last):\n{}\n".format(title, "".join(lines))


def task_stack(task):
    """Follow the chain of coroutines that a task awaits."""
    coroutine = task._coro
    while getattr(coroutine, "cr_frame", None) is not None:
        yield coroutine.cr_frame, coroutine.cr_frame.f_lineno
        coroutine = coroutine.cr_await


def sections():
    threading = sys.modules.get("threading")
    names = {thread.ident: thread.name for thread in threading.enumerate()} if threading else {}
    # Thread IDs are addresses that decrease, except for the main thread's.
    for ident in sorted(positions, key=lambda it: (names.get(it) != "MainThread", -it)):
        title = 'Thread "{}"'.format(names[ident]) if ident in names else "Thread"
        yield describe(title, positions[ident])
    if "asyncio" in sys.modules:
        import gc

        for task in gc.get_objects():
            if issubclass(type(task), sys.modules["asyncio"].Task) and not task.done():
                yield describe('Task "{}"'.format(task.get_name()), task_stack(task))


with open(globals()["OUTPUT"], "w", encoding="utf-8", errors="replace") as output:
    output.writelines(sections())
