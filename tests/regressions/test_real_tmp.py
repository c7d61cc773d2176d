"""A host reads the real temporary files that its scenario names, but changes only copies."""

import os
import subprocess

import pytest
from images import KILL, fault, job, service, snapshot, without_image


@pytest.fixture
def data(request, real_directory):
    """Yield a real temporary directory with the file `a`, which must not change."""
    directory = real_directory(getattr(request, "param", "/tmp"))
    (directory / "a").write_text("old\n")
    before = snapshot(directory)
    yield directory
    assert snapshot(directory) == before


@pytest.mark.parametrize("data", ["/tmp", "/var/tmp", "/dev/shm"], indirect=True)
@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("cat $D/a; rm -r $D/*; mkdir -p $D; ls $D", "old"),
        ("rm -r $D; test ! -e $D; mkdir $D; touch $D/b; ls $D", "b"),
        ("mv $D $D.old; test ! -e $D; echo new >> $D.old/a; cat $D.old/a", "old new"),
        ("cd $D; echo new >> a; cat a; test $(/bin/pwd -P) = $D", "old new"),
        ("echo new > b; mv b $D/a; cat $D/a", "new"),
        ("ln -s $D link; echo new >> link/a; cat $D/a", "old new"),
        ("ln -s $D/a link; chmod 600 link; stat -c %a $D/a", "600"),
        ("ln -s $D link; find link/ -type f -delete; ls $D", ""),
        ("ln $D/a b; echo new >> b; cat $D/a", "old new"),
        ("exec 3< $D/a; echo new >> /dev/fd/3; cat $D/a", "old new"),
        ("echo new > /usr/..$D/a; cat $D/a", "new"),
        ("cp /bin/echo $D; $D/echo runs", "runs"),
    ],
)
def test_an_inline_script(project, data, script, expected):
    assert project.run(without_image(job(script.replace("$D", str(data))))) == expected.split()


@pytest.mark.parametrize("copy_on_write", [False, True])
@pytest.mark.parametrize("name", ["$TMPDIR", "$0"])
def test_a_variable_or_an_argument(project, data, name, copy_on_write):
    run = ["sh", "-ec", f"cat {name}/a; rm -r {name}; mkdir {name}; ls {name}"]
    keys = {"run": [*run, str(data)]}
    if name == "$TMPDIR":
        keys = {"run": run, "environment": {"TMPDIR": str(data)}}
    assert project.run(without_image(job(copy_on_write=copy_on_write, **keys))) == ["old"]


@pytest.mark.parametrize("is_direct", [True, False])
def test_a_link_in_the_project(project, data, is_direct):
    (project.directory / "link").symlink_to(data if is_direct else "/tmp")
    path = "{here}/link" + ("" if is_direct else f"/{data.name}")
    script = f"rm -f {path}/a; mkdir -p {path}; touch {path}/b; ls {path}"
    assert project.run(without_image(job(script))) == ["b"]


@pytest.mark.parametrize("here", ["/", "/tmp"])
def test_the_directories_of_zabsim_itself_expose_nothing(project, data, here):
    project.scenario(without_image(job(f"rm {data}/a; test ! -e {data}/a")))
    command = [*project.command, "run", project.directory / "app.toml"]
    subprocess.run(command, cwd=here, env=os.environ | {"TMPDIR": str(data)}, check=True)


def test_writing_through_to_a_project_below_tmp_spares_its_siblings(project, real_directory):
    parent = real_directory("/tmp")
    project.directory = parent / "project"
    script = "cd {here}; touch a ../b c; ls a ../b c"
    project.scenario(without_image(job(script, copy_on_write=False)))
    assert f"changed a private copy of {parent}" in project.zabsim("run", "app.toml")
    assert sorted(parent.rglob("[abc]")) == [parent / "project/a", parent / "project/c"]


def test_each_host_has_its_own_copy(project, data):
    program = without_image(job(f"echo new >> {data}/a; sleep 1; xargs < {data}/a", copies=2))
    assert project.run(program) == ["old new"] * 2


def test_a_removal_outlasts_a_restart(project, data):
    program = without_image(service(f"cat {data}/a 2>/dev/null || echo gone; rm -rf {data}"))
    assert project.run(program, fault=[fault(KILL)]) == ["old", "gone"]


def test_results_can_be_renamed_and_linked_into_the_project(project):
    script = """import os; os.chdir('{here}'); open('/tmp/zabsim-t', 'w').close()
os.link('/tmp/zabsim-t', 'a'); os.rename('/tmp/zabsim-t', 'b')
os.rename('a', '/host/a'); os.link('/host/a', 'c'); os.rename('/host/a', 'd')"""
    project.run(without_image(job(run=["python3", "-Sc", script], copy_on_write=False)))
    assert sorted(it.name for it in project.directory.glob("?")) == ["b", "c", "d"]


def test_a_directory_that_moves_to_the_project_has_real_files(project, data):
    project.run(without_image(job(f"mv {data} {{here}}/kept", copy_on_write=False)))
    assert (project.directory / "kept/a").read_text() == "old\n"
