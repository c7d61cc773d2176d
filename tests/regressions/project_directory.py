"""The directory in which a test writes its scenario and runs zabsim: the `project` fixture."""

import hashlib
import json
import os
import re
import shutil
import subprocess

from images import BUSYBOX, HERE, PYTHON, archive, job, libraries, toml


class Project:
    """A directory with the image app.tar, the scenario app.toml, and by default its own cache."""

    def __init__(self, directory, cache=None):
        self.directory = directory
        self.cache = cache or directory / "cache"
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
        variables = {"PATH": "/nonexistent", "XDG_CACHE_HOME": str(self.cache)}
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
        self.cache = self.directory / "cache"
        if self.cache.exists():
            self.cache.rename(self.directory / "first-cache")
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
