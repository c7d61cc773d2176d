"""Builds small images, and the programs and faults of scenarios. Needs a static /bin/busybox."""

import io
import json
import re
import subprocess
import tarfile
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).parent
PYTHON = Path("/usr/bin/python3").resolve()
APPLETS = """cat chmod chown env grep hostname id ln ls mkdir mv nc readlink rm rmdir sh
    sleep stat sync test touch xargs""".split()
KILL = {"crash": "app", "unsynced": "kept"}
POWER_LOSS = {"crash": "app", "unsynced": "lost"}


@dataclass
class Entry:
    """A member of a layer. It is a directory if it has neither `data` nor `link`."""

    data: str | bytes | Path | None = None
    link: str = ""
    mode: int = 0o755
    owner: tuple[int, int] = (0, 0)


BUSYBOX = {f"bin/{name}": Entry(link="/bin/busybox") for name in APPLETS} | {
    "bin/busybox": Path("/bin/busybox"),
    "etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:70:71::/home/app:/bin/sh\n",
    "etc/group": "root:x:0:\napp:x:71:\nstaff:x:50:app\n",
    "tmp": Entry(mode=0o1777),
    "data": Entry(owner=(70, 71)),
    "data/a": Entry("old\n", mode=0o644, owner=(70, 50)),
    "data/sub/b": "nested\n",
}


def archive(entries):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, entry in entries.items():
            entry = entry if isinstance(entry, Entry) else Entry(entry)
            data = entry.data.read_bytes() if isinstance(entry.data, Path) else entry.data or b""
            data = data.encode() if isinstance(data, str) else data
            info = tarfile.TarInfo(name.lstrip("/"))
            info.size, info.mode, info.linkname = len(data), entry.mode, entry.link
            info.uid, info.gid = entry.owner
            if entry.data is None:
                info.type = tarfile.SYMTYPE if entry.link else tarfile.DIRTYPE
            tar.addfile(info, io.BytesIO(data))
    return buffer.getvalue()


def libraries(executable):
    """Return the layer entries for a glibc program's loader and libraries."""
    listing = subprocess.check_output(["ldd", executable], text=True)
    # An image has no ld.so.cache, so its loader searches only the default directories.
    found = re.findall(r"(?:(\S+) => )?(/\S+)", listing)
    return {f"/lib/x86_64-linux-gnu/{name}" if name else path: Path(path) for name, path in found}


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f'"{key}" = {toml(it)}' for key, it in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)


def job(script=None, **keys):
    """Return a program that runs a shell script in the default image, and then exits."""
    command = {"run": ["sh", "-ec", script]} if script else {}
    return {"name": "app", "image": "./app.tar", "kind": "job"} | command | keys


def service(script, **keys):
    return job(f"{script}\nsleep 999 & wait", kind="service", **keys)


def without_image(program):
    return {key: value for key, value in program.items() if key != "image"}


def fault(action, at=2, lasts=None):
    return {"at": f"{at}s", "do": action} | ({"for": f"{lasts}s"} if lasts else {})


def snapshot(directory):
    """Return the mode, modification time and contents of everything below a directory."""
    return {
        path: (
            path.lstat().st_mode,
            path.lstat().st_mtime_ns,
            path.readlink() if path.is_symlink() else path.is_file() and hash(path.read_bytes()),
        )
        for path in directory.rglob("*")
    }
