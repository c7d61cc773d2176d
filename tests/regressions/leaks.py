"""Searches files for secrets, also inside compressed and encoded parts."""

import base64
import io
import re
import tarfile
import zlib


def decodings(data, depth=3):
    """Yield the data, and everything that is compressed or encoded in it."""
    yield data
    if depth == 0:
        return
    if data.startswith(b"\x1f\x8b"):
        yield from decodings(zlib.decompress(data, 31), depth)
        return
    if data[257:262] == b"ustar":
        with tarfile.open(fileobj=io.BytesIO(data)) as archive:
            for member in filter(tarfile.TarInfo.isfile, archive):
                yield from decodings(archive.extractfile(member).read(), depth)
        return
    for window_bits in (15, -15):
        try:
            yield from decodings(zlib.decompress(data, window_bits), depth - 1)
        except zlib.error:
            continue
    for text in set(re.findall(rb"[A-Za-z0-9+/]{16,}", data)):
        yield from decodings(base64.b64decode(text + b"A" * (-len(text) % 4)), depth - 1)
    for text in set(re.findall(rb"(?:[0-9a-f]{2}){9,}", data)):
        yield bytes.fromhex(text.decode())
    for text in re.findall(rb"\[((?:\d+, ?){7,}\d+)\]", data):
        yield bytes(int(number) % 256 for number in text.split(b","))


def containing(marker, files):
    """Return the names of the files that contain the marker in any form."""
    files = [path for path in files if path.is_file()]
    assert files
    found = [it for it in files if any(marker.encode() in x for x in decodings(it.read_bytes()))]
    return sorted({path.name for path in found})
