"""File operations in a copy-on-write root have the same results as on Linux."""

import re
import subprocess

import pytest
from images import HERE, PYTHON, job, snapshot, without_image


def create_tree(directory, depth=2):
    directory.mkdir(parents=True)
    if depth:
        for name in "de":
            create_tree(directory / name, depth - 1)
        for name in "fg":
            (directory / name).write_text(f"lower {name}{depth}")
        (directory / "l").symlink_to("d")
        (directory / "m").symlink_to("f")


def compare(native, simulated):
    """Fail with the first difference of each seed."""
    differences = ""
    for seed in sorted({line.split()[0] for line in native}):
        both = ([it for it in side if it.startswith(f"{seed} ")] for side in (native, simulated))
        pairs = zip(*both, strict=True)
        differences += next((f"Linux: {a}; zabsim: {b}\n" for a, b in pairs if a != b), "")
    if differences:
        pytest.fail(differences)


@pytest.mark.parametrize("seeds", [20, pytest.param(120, marks=pytest.mark.slow)])
@pytest.mark.parametrize("root", ["bind", "machine", "tmp"])
@pytest.mark.parametrize(
    "feature", ["plain", "slashes", "parents", "descriptors", "metadata", "at"]
)
def test_random_operations(project, tmp_path, real_directory, feature, root, seeds):
    trees, script = tmp_path / "trees", (HERE / "file_operations.py").read_text()
    if root == "tmp":
        trees = real_directory("/tmp") / "trees"
    for seed in range(seeds):
        create_tree(trees / str(seed))
    before = snapshot(trees)
    command = [str(PYTHON), "-S", str(project.write("main.py", script))]
    if root == "bind":
        program = project.python(script, "/trees", feature, files={"/trees": {"copy": "trees"}})
    elif root == "tmp":
        program = without_image(job(run=[*command, str(trees), feature]))
    else:
        program = without_image(job(run=[*command, "{here}/trees", feature]))
    simulated = project.run(program)
    assert snapshot(trees) == before

    native = subprocess.check_output([*command, trees, feature], text=True).splitlines()
    # Wrong effects matter more than wrong error numbers, so they are reported first.
    compare(*([re.sub(r" E[A-Z]+$", " fails", it) for it in side] for side in (native, simulated)))
    # If a path ends with a slash or dots, several errors can apply, and POSIX allows any of them.
    if feature not in ("slashes", "parents"):
        compare(native, simulated)


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("mv a c; echo new >> c; cat <&3", ["old", "new"]),
        ("echo new >> a; rm a; cat <&3", ["old", "new"]),
        ("echo new >> a; cat <&3; cat <&3", ["old", "new"]),
        ("echo new >> a; read line <&3; read line <&3; echo $line", ["new"]),
    ],
)
def test_a_descriptor_from_before_a_change(project, script, expected):
    assert project.run(job(f"cd /data; exec 3<a; {script}")) == expected
