"""A service that registers itself, and updates and watches a node under aiozk's lock.

Usage: service.py SERVERS NAME

Each activity repeats after an aiozk error or a timeout. A line that starts with "violation:"
reports a broken guarantee. This file must run on Python 3.8, like the old releases.
"""

from __future__ import annotations

import asyncio
import sys
import traceback
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, suppress
from typing import Any

# The type checker runs without the packages that `check` installs.
from aiozk import ZKClient, exc  # type: ignore[import-not-found]

DEADLINE_S = 5
EXPECTED_ERRORS = (exc.ZKError, asyncio.TimeoutError, OSError)


def describe(error: BaseException) -> str:
    """Returns the error's type and call stack, which tell the library's bugs apart."""
    stack = " > ".join(frame.name for frame in traceback.extract_tb(error.__traceback__))
    return f"{type(error).__name__} in {stack}"


def check_task(task: asyncio.Task[Any]) -> None:
    if not task.cancelled() and (error := task.exception()):
        print(f"violation: a background task ended with {describe(error)}: {error}")


def create_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **_: Any) -> asyncio.Task[Any]:
    """Monitors the library's read, repair and watch loops, which otherwise fail silently."""
    task = asyncio.Task(coroutine, loop=loop)
    if coroutine.__name__.endswith("_loop"):
        task.add_done_callback(check_task)
    return task


async def check_withdrawn(client: ZKClient, lock: Any, error: BaseException) -> None:
    """Checks that a failed `acquire` removes its node, which would block every other client."""
    cause = describe(error)
    # If the creation failed, only the lock's ID identifies the node.
    names = [lock.guid] if "create_unique_znode" in cause else list(lock.owned_paths.values())
    observations = 0
    while observations < 10:
        await asyncio.sleep(1)
        try:
            nodes = await client.get_children("/lock")
            if not any(name in f"/lock/{node}" for name in names for node in nodes):
                return
            observations += 1
        except EXPECTED_ERRORS:
            observations = 0
    print(f"violation: a lock node remains after {cause}")


async def update(client: ZKClient, name: str) -> None:
    lock = client.recipes.Lock("/lock")
    try:
        held = await lock.acquire(timeout=DEADLINE_S)
    except EXPECTED_ERRORS as error:
        asyncio.create_task(check_withdrawn(client, lock, error))
        raise
    try:
        async with AsyncExitStack() as stack:
            # Before 0.27.0, `acquire` returns a context manager and there is no `release`.
            stack.push_async_exit(held or lock)
            print("has the lock")
            await asyncio.sleep(0.5)
            print("releases the lock")
            await client.set_data("/state", name, force=True)
    except EXPECTED_ERRORS:
        # The release may have failed, and the caller is responsible for retrying it.
        for path in list(lock.owned_paths.values()):
            await delete(client, path)
        raise


async def delete(client: ZKClient, path: str) -> None:
    while True:
        with suppress(*EXPECTED_ERRORS):
            with suppress(exc.NoNode):
                await client.delete(path, force=True)
            return
        await asyncio.sleep(1)


async def register(client: ZKClient, name: str) -> None:
    path = f"/members/{name}"
    with suppress(exc.NodeExists):
        await asyncio.wait_for(client.create(path, ephemeral=True), DEADLINE_S)


async def repeat(activity: Callable[[], Awaitable[None]]) -> None:
    while True:
        try:
            await activity()
        except EXPECTED_ERRORS as error:
            print(f"retrying after {describe(error)}")
        except Exception as error:
            print(f"violation: a call raised {describe(error)}")
        await asyncio.sleep(1)


async def main(servers: str, name: str) -> None:
    asyncio.get_running_loop().set_task_factory(create_task)
    client = ZKClient(servers)
    await client.start()
    for path in ("/lock", "/members", "/state"):
        with suppress(exc.NodeExists):
            await client.create(path)
    client.recipes.DataWatcher().add_callback("/state", lambda data: print(f"state: {data}"))
    await asyncio.gather(repeat(lambda: update(client, name)),
                         repeat(lambda: register(client, name)))


asyncio.run(main(*sys.argv[1:]))
