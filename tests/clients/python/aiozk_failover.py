"""Tests aiozk's requests, lock, watches and session across a restart of the servers."""

import asyncio
import contextlib
import subprocess
import sys

from aiozk import WatchEvent, ZKClient, exc


async def main(servers: str, *restart: str) -> None:
    client = ZKClient(servers, session_timeout=20)
    await client.start()
    await client.create("/member", data=b"one", ephemeral=True)
    session = client.session.session_id
    try:
        await client.create("/member")
    except exc.NodeExists:
        pass
    else:
        raise AssertionError("expected NodeExists")
    async with client.recipes.Lock("/lock"):
        assert len(await client.get_children("/lock")) == 1
    assert await client.get_children("/lock") == []

    subprocess.run(restart, check=True)
    # aiozk lets requests on a closed connection time out until it notices the disconnect.
    for _ in range(5):
        with contextlib.suppress(exc.TimeoutError):
            await client.exists("/member")
            break
    assert await client.get_data("/member") == b"one"
    assert client.session.session_id == session
    changed = client.wait_for_events([WatchEvent.DATA_CHANGED], "/member")
    await client.get_data("/member", watch=True)
    await client.set_data("/member", b"two")
    await changed
    assert await client.get_data("/member") == b"two"
    await client.close()


asyncio.run(main(*sys.argv[1:]))
