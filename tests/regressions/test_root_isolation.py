"""A host sees only its own root, and its changes reach no other host and no real file."""

import os
import tempfile
from pathlib import Path

import pytest
from images import POWER_LOSS, Entry, fault, job, libraries, service, snapshot
from project_directory import Project


@pytest.mark.parametrize(
    "path", ["/absolute/a", "/relative/a", "/../data/a", "/deep/../a", "/proc/self/root/data/a"]
)
def test_paths_resolve_in_the_image(project, path):
    links = {"absolute": "/data", "relative": "../../../data", "deep": "/data/sub"}
    project.image({name: Entry(link=target) for name, target in links.items()})
    assert project.run(job(f"echo new >> {path}; cat /data/a")) == ["old", "new"]


def test_the_machine_is_invisible(project):
    real = project.write("real", "")
    project.image({"link": Entry(link=str(real))})
    paths = f"{real} /link /usr /host /etc/os-release /dev/../usr /proc/self/root/usr"
    script = f"for it in {paths}; do test ! -e $it || echo $it; done; ls -A / | xargs"
    assert project.run(job(script)) == ["bin data dev etc link proc sys tmp"]


def test_proc_shows_the_paths_of_the_image(project, tmp_path):
    script = "cd /data; exec 3<a; for it in exe cwd fd/3; do readlink /proc/self/$it; done"
    lines = project.run(job(f"{script}; cd /proc/self; cat maps mounts mountinfo"))
    assert lines[:3] == ["/bin/busybox", "/data", "/data/a"]
    assert [line for line in lines if str(tmp_path) in line] == []


@pytest.mark.parametrize("directory", ["/data", "/bound"])
def test_changes_are_private(project, tmp_path, directory):
    project.write("source/a", "old\n")
    project.write("source/sub/b", "")
    project.run(job("true"))
    [image] = (tmp_path / "cache").rglob("busybox")
    before = snapshot(image.parents[1]), snapshot(tmp_path / "source")
    script = f"""cd {directory}; hostname >> a; sleep 1; cat a
        chmod 700 sub/b; touch /bin/busybox; chown -R 5:6 .; mv sub moved; rm -r moved a"""
    project.run(job(script, copies=2, files={"/bound": {"copy": "source"}}))
    for host in "app-1", "app-2":
        assert project.printed(host) == ["old", host]
    assert (snapshot(image.parents[1]), snapshot(tmp_path / "source")) == before


def test_a_start_does_not_copy_the_image(project, tmp_path):
    project.image({f"many/{it}": "x" * 999 for it in range(300)})
    project.scenario(job("cat /many/* > /dev/null; echo x > /changed; exit 1"))
    project.zabsim("run", "app.toml", "--out", "saved", code=5)
    kept = list((tmp_path / "saved/hosts").rglob("*"))
    assert "changed" in [path.name for path in kept]
    assert len(kept) < 50
    assert sum(path.lstat().st_size for path in kept) < 200_000


@pytest.mark.parametrize("path", ["/data/a", "/data/sub"])
def test_a_lock_excludes_only_processes_of_its_host(project, path):
    project.image({"usr/bin/flock": Path("/usr/bin/flock")} | libraries("/usr/bin/flock"))
    script = f"""exec 3<{path} 4<{path}; flock -n 3; sleep 1
        flock -n 4 || echo busy; flock -u 3; flock -n 4; echo free"""
    assert sorted(project.run(job(script, copies=2))) == ["busy", "busy", "free", "free"]


@pytest.mark.parametrize("is_absolute", [False, True])
def test_the_trial_run_of_init_changes_no_real_file(project, tmp_path, is_absolute):
    for name in "ab":
        project.write(f"real/{name}", "kept")
    before = snapshot(tmp_path / "real")
    project.write("app.sh", 'set -e; cd "$1"; rm a; echo x > b; mkdir c; sleep 999')
    directory = tmp_path / "real" if is_absolute else "./real"
    project.zabsim("init", "--", "/bin/busybox", "sh", "app.sh", directory)
    assert snapshot(tmp_path / "real") == before


@pytest.mark.parametrize(
    "script",
    [
        "id; echo x >> /data/a; chown 5:6 /data/a; sync; ls -lniR /data /etc",
        "echo x >> /locked/file; touch /locked/new; sync; cat /locked/file; ls -lna /locked",
        "cd /locked; mkdir d; ln -s d l; ln file h; mv h /h; mv /h h; rm h l; rmdir d",
        "test -w /locked/file; test -w /locked",
        "mv /locked /data/locked; mv /data/locked /locked",
        "cat /secret; stat -c %a /secret",
        "chmod 0 /data/a; cat /data/a",
    ],
    ids=["owners", "write", "entries", "access", "move", "unreadable", "chmod"],
)
def test_a_run_needs_no_privileges(script):
    # Other users cannot enter pytest's temporary directories.
    with tempfile.TemporaryDirectory() as directory:
        project = Project(Path(directory))
        locked = {"locked": Entry(mode=0o555), "locked/file": Entry("old\n", mode=0o444)}
        project.image(locked | {"secret": Entry("x\n", mode=0)})
        project.scenario(service(f"{script}; sync"), fault=[fault(POWER_LOSS)])
        [expected] = project.hashes()
        account = project.drop_privileges()
        assert project.hashes(**account) == [expected]


def test_an_unreadable_bind_source_is_not_modified():
    with tempfile.TemporaryDirectory() as directory:
        project = Project(Path(directory))
        project.image({})
        secret = project.write("source/secret", "x\n")
        project.scenario(job("cat /bound/secret || :", files={"/bound": {"copy": "source"}}))
        account = project.drop_privileges()
        os.chown(secret, account.get("user", -1), -1)
        secret.chmod(0)
        changed_at = secret.stat().st_ctime_ns
        project.hashes(**account)
        assert secret.stat().st_ctime_ns == changed_at
