"""Builds small images, and runs scenarios that use them. Needs a static /bin/busybox."""

import hashlib
import io
import json
import os
import re
import shutil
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


class Project:
    """A directory with the image app.tar, the scenario app.toml, and a cache of its own."""

    def __init__(self, directory):
        self.directory = directory
        self.command = [os.environ["ZABSIM"]]
        self.timeout = 120
        self.variables = {}
        self.image()

    def write(self, name, text):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def image(self, entries=None, name="app.tar", base=BUSYBOX, **config):
        """Write an image in the format of `docker save`."""
        layer = archive(base | (entries or {}))
        root = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}
        config = {"architecture": "amd64", "os": "linux", "config": config, "rootfs": root}
        manifest = [{"Config": "config.json", "RepoTags": [], "Layers": ["layer.tar"]}]
        files = {"manifest.json": json.dumps(manifest), "config.json": json.dumps(config)}
        (self.directory / name).write_bytes(archive(files | {"layer.tar": layer}))

    def python(self, script, *arguments, files=None, **keys):
        """Add Python to the default image, and return a job that runs `script`."""
        self.image({str(PYTHON): PYTHON, "main.py": script} | libraries(PYTHON))
        modules = f"/usr/lib/{PYTHON.name}"
        files = {modules: {"copy": modules}} | (files or {})
        return job(run=[str(PYTHON), "-S", "/main.py", *arguments], files=files, **keys)

    def scenario(self, *programs, **keys):
        keys = {"name": "app", "servers": 0, "duration": "10s", "program": list(programs)} | keys
        self.write("app.toml", "".join(f"{key} = {toml(it)}\n" for key, it in keys.items()))

    def zabsim(self, *arguments, code=0, **options):
        """Check the exit code, and return stdout. Append stderr if the code is not 0."""
        # PATH has no container tools, so zabsim cannot contact a daemon or a registry.
        variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(self.directory / "cache")}
        variables |= self.variables
        done = subprocess.run(
            [*self.command, *arguments], cwd=self.directory, env=variables, text=True,
            capture_output=True, stdin=subprocess.DEVNULL, timeout=self.timeout, **options,
        )
        assert done.returncode == code, done.stderr + done.stdout
        return done.stdout + (done.stderr if code else "")

    def drop_privileges(self):
        """Deny namespaces to later commands. Return the options that run them as another user."""
        source = HERE.parents[1] / "sim/programs/tests/calls/restrict.c"
        subprocess.run(["cc", "-w", source, "-o", "restrict"], cwd=self.directory, check=True)
        self.command = ["./restrict", shutil.copy(os.environ["ZABSIM"], self.directory)]
        if (self.directory / "cache").exists():
            (self.directory / "cache").rename(self.directory / "first-cache")
        if os.getuid() != 0:
            return {}
        os.chown(self.directory, 65534, 65534)
        return {"user": 65534, "group": 65534, "extra_groups": []}

    def run(self, *programs, **keys):
        """Run a scenario that must pass, save it in `saved`, and return its output lines."""
        self.scenario(*programs, **keys)
        return self.run_file("app.toml")

    def run_file(self, name):
        self.zabsim("run", name, "--out", "saved", "--force")
        return self.printed()

    def timed(self, *hosts):
        """Return the saved run's stdout and stderr as pairs of virtual seconds and line."""
        logs = self.zabsim("logs", "saved", *hosts)
        return [(float(at), it) for at, it in re.findall(r"(?m)^ *(\S+)s +\S+ +[|!] ?(.*)", logs)]

    def printed(self, *hosts):
        return [line for _, line in self.timed(*hosts)]

    def error(self, *programs, code=2, **keys):
        self.scenario(*programs, **keys)
        return self.zabsim("run", "app.toml", code=code)

    def hashes(self, *arguments, **options):
        reports = self.zabsim("run", "app.toml", "--json", *arguments, **options)
        return re.findall(r'"trace_hash":"(\w+)"', reports)
