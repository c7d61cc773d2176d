"""Runs the commands of the templates in tests/nights, as their CI systems would.

    night = Nights("github", tmp_path, {"coordination/app.toml": text}, {"TOKEN": "x"}).run()

Each job gets a new directory, and receives only artifacts and caches from other jobs. A script
replaces the compilation of zabsim. Slurm and Kubernetes run two shards instead of 16. They upload
nothing, so their result has the archive that their comments tell users to share.
"""

import os
import re
import shlex
import shutil
import subprocess
import tarfile
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

import yaml

TEMPLATES = Path(__file__).parents[1] / "nights"
SYSTEMS = ["github", "gitlab", "slurm", "kubernetes"]
WITH_BUILD_JOB = ["github", "gitlab"]
# Every shard executes at least one run, however short its time is.
DURATION = "1ms"
# Replaces `cargo install --root DIR`. The installed command starts the zabsim of the current job.
CARGO = """#!/bin/sh
until test "$1" = --root; do shift || exit; done
mkdir -p "$2/bin"
printf '#!/bin/sh\\nexec "$JOB_ZABSIM" "$@"\\n' >"$2/bin/zabsim"
chmod +x "$2/bin/zabsim"
"""


@dataclass
class Night:
    """The result of one nightly campaign."""

    # Contains all uploaded files. The merged campaign is in `night`.
    artifacts: Path
    # The names of the failed jobs: `shard-1`, `shard-2` and so on, and `merge`.
    failed: set[str] = field(default_factory=set)
    # The output of all commands, and GitHub's step summary.
    log: str = ""

    @property
    def uploaded(self) -> list[Path]:
        return sorted(it for it in self.artifacts.rglob("*") if it.is_file())


def copy(source: Path, target: Path, excluded=()) -> None:
    """Copy a directory's files without their modes. The patterns start with its name."""
    for file in source.rglob("*"):
        name = file.relative_to(source)
        if file.is_file() and not any(fnmatch(f"{source.name}/{name}", it) for it in excluded):
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, target / name)


class Nights:
    """A project that uses the template of `system`, one of SYSTEMS.

    `files` maps the project's paths to their text, or to a file to copy. The templates run
    `coordination/*.toml`. `environment` has additional variables for all jobs.
    """

    def __init__(self, system: str, directory: Path, files: dict[str, str | Path],
                 environment: dict[str, str] | None = None) -> None:
        self.system, self.directory, self.number = system, directory, 0
        self.checkout, self.cache = directory / "checkout", directory / "baseline"
        for name, content in files.items():
            (self.checkout / name).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(content, Path):
                shutil.copy(content, self.checkout / name)
            else:
                (self.checkout / name).write_text(content)
        self.environment = {"FOR": DURATION, "HOME": str(directory)} | (environment or {})

    def run(self, stubs: dict[str, str] | None = None, lost: int | None = None) -> Night:
        """Run the next campaign. The shard with the number `lost` never starts.

        `stubs` maps a job to a script that replaces zabsim, or to "" if zabsim is missing. The
        script finds the real command in $REAL.
        """
        self.number += 1
        self.stubs, self.lost, self.is_retry = stubs or {}, lost, False
        self.root = self.directory / f"night-{self.number}"
        self.night = Night(self.root / "artifacts")
        getattr(self, f"_{self.system}")()
        return self.night

    def retry_merge(self) -> Night:
        """Run only the last campaign's merge job again, with the same shards and cache."""
        shutil.rmtree(self.root / "merge")
        shutil.rmtree(self.night.artifacts / "night")
        self.night, self.is_retry = Night(self.night.artifacts), True
        getattr(self, f"_{self.system}")()
        return self.night

    def _shards(self, count):
        if self.is_retry:
            return []
        return [(it, f"shard-{it}") for it in range(1, count + 1) if it != self.lost]

    def _start(self, job, has_checkout=True):
        """Prepare the commands of a job, and return the job's working directory."""
        command, work = self.root / job / "bin/zabsim", self.root / job / "work"
        command.parent.mkdir(parents=True)
        # With a build job, the other jobs must get zabsim from its artifact.
        self.path = [] if self.system in WITH_BUILD_JOB and job != "build" else [command.parent]
        if job == "build":
            command.with_name("cargo").write_text(CARGO)
            command.with_name("cargo").chmod(0o755)
        if script := self.stubs.get(job, 'exec "$REAL" "$@"'):
            command.write_text(f"#!/bin/sh\nREAL={shlex.quote(os.environ['ZABSIM'])}\n{script}\n")
            command.chmod(0o755)
        work.mkdir()
        if has_checkout:
            shutil.copytree(self.checkout, work, dirs_exist_ok=True)
        return work

    def _shell(self, job, script, **variables):
        variables["PATH"] = ":".join(map(str, [*self.path, "/usr/bin", "/bin"]))
        variables["JOB_ZABSIM"] = self.root / job / "bin/zabsim"
        done = subprocess.run(
            ["bash", "-ec", script], cwd=self.root / job / "work", text=True, timeout=600,
            env=self.environment | {name: str(it) for name, it in variables.items()},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )
        self.night.log += done.stdout
        if done.returncode:
            self.night.failed.add(job)

    def _github(self):
        text = (TEMPLATES / "github.yml").read_text()
        jobs = yaml.safe_load(text)["jobs"]
        if not self.is_retry:
            self._github_job("build", jobs["build"]["steps"])
        for index, job in self._shards(len(jobs["shard"]["strategy"]["matrix"]["shard"])):
            expanded = yaml.safe_load(text.replace("${{ matrix.shard }}", str(index)))
            self._github_job(job, expanded["jobs"]["shard"]["steps"])
        if not self.night.failed or jobs["merge"].get("if") == "always()":
            self._github_job("merge", jobs["merge"]["steps"])

    def _github_job(self, job, steps):
        work = self._start(job, has_checkout=False)
        for step in steps:
            if job in self.night.failed and step.get("if") != "always()":
                continue
            inputs = step.get("with", {})
            match step.get("uses", "run").partition("@")[0]:
                case "run":
                    added = work.with_name("path")
                    added.write_text("")
                    self._shell(job, step["run"], GITHUB_RUN_NUMBER=self.number,
                                GITHUB_STEP_SUMMARY="/dev/stdout", GITHUB_PATH=added)
                    self.path += added.read_text().splitlines()
                case "actions/checkout":
                    shutil.copytree(self.checkout, work, dirs_exist_ok=True)
                case "actions/upload-artifact":
                    path, *excluded = inputs["path"].strip().split("\n!")
                    copy(work / path, self.night.artifacts / inputs["name"], excluded)
                case "actions/download-artifact" if "name" in inputs:
                    copy(self.night.artifacts / inputs["name"], work / inputs["path"])
                case "actions/download-artifact":
                    for artifact in self.night.artifacts.glob(inputs["pattern"]):
                        copy(artifact, work / inputs["path"] / artifact.name)
                case "actions/cache/restore":
                    copy(self.cache, work / inputs["path"])
                case "actions/cache/save":
                    copy(work / inputs["path"], self.cache)
                case action:
                    raise NotImplementedError(action)

    def _gitlab(self):
        jobs = yaml.safe_load((TEMPLATES / "gitlab.yml").read_text())
        build, shard, merge = jobs["zabsim-build"], jobs["zabsim-shard"], jobs["zabsim-merge"]
        if not self.is_retry:
            self._gitlab_job("build", self._start("build"), build)

        def start(job, sources):
            work = self._start(job)
            # Unlike GitHub's artifacts, these keep their modes.
            for path in build["artifacts"]["paths"] if "zabsim-build" in sources else []:
                shutil.copytree(self.root / "build/work" / path, work / path)
            return work

        for index, job in self._shards(shard["parallel"]):
            self._gitlab_job(job, start(job, shard["needs"]), shard, CI_PIPELINE_IID=self.number,
                             CI_NODE_INDEX=index, CI_NODE_TOTAL=shard["parallel"])
        if self.night.failed and merge["rules"][0].get("when") != "always":
            return
        work, [cached] = start("merge", merge["dependencies"]), merge["cache"]["paths"]
        for path in shard["artifacts"]["paths"]:
            copy(self.night.artifacts / path, work / path)
        copy(self.cache, work / cached)
        self._gitlab_job("merge", work, merge, CI_PIPELINE_IID=self.number)
        if "merge" not in self.night.failed or merge["cache"].get("when") == "always":
            copy(work / cached, self.cache)

    def _gitlab_job(self, job, work, definition, **variables):
        for script in definition["script"]:
            if job not in self.night.failed:
                self._shell(job, script, **variables)
        artifacts = definition["artifacts"]
        if job not in self.night.failed or artifacts.get("when") == "always":
            for path in artifacts["paths"]:
                copy(work / path, self.night.artifacts / path, artifacts.get("exclude", ()))

    def _slurm(self):
        script, volume = TEMPLATES / "slurm.sh", self.directory / f"nights/{self.number}"
        arguments = f'coordination/*.toml --seeds {self.number}00000.. --for "$FOR"'
        for index, job in self._shards(2):
            self._start(job)
            self._shell(job, f"bash {shlex.quote(str(script))} {arguments}", NIGHT=volume,
                        SLURM_ARRAY_TASK_ID=index, SLURM_ARRAY_TASK_COUNT=2, SLURM_CPUS_PER_TASK=1)
        self._follow_comments(script.read_text(), volume)

    def _kubernetes(self):
        text = (TEMPLATES / "kubernetes.yaml").read_text().replace("DATE", str(self.number))
        text = text.replace("/nights", f"{self.directory}/nights")
        definition = yaml.safe_load(text)["spec"]
        [container] = definition["template"]["spec"]["containers"]
        shard = f"$(JOB_COMPLETION_INDEX)/{definition['completions']}"
        edits = {"swarm": "coordination/*.toml", "8h": "$FOR", shard: "$(JOB_COMPLETION_INDEX)/2"}
        command = " ".join(["zabsim", *(edits.get(it, it) for it in container["args"])])
        for index, job in self._shards(2):
            self._start(job)
            self._shell(job, command.replace("$(JOB_COMPLETION_INDEX)", str(index - 1)))
        self._follow_comments(text, self.directory / f"nights/{self.number}")

    def _follow_comments(self, text, volume):
        """Run the commands that a template's comments give for merging and sharing."""
        self._start("merge", has_checkout=False)
        for command in re.findall(r"(?m)^#   ((?:zabsim|tar) .*)", text):
            self._shell("merge", command, NIGHT=volume)
        if (volume / "all").exists():
            with tarfile.open(volume / "night.tar.gz") as archive:
                archive.extractall(self.night.artifacts / "night")
