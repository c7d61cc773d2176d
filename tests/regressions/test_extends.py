"""A scenario can start from other scenarios."""

import pytest
from images import KILL, fault, job, service


def test_tables_merge_and_a_saved_run_needs_no_base(project, tmp_path):
    app = service("echo $A $B $C", environment=dict.fromkeys("ABC", "1"))
    project.scenario(app, job("echo kept", name="other"), fault=[fault(KILL)])
    program = "[[program]]\nname = 'app'\nenvironment."
    project.write("sub/middle.toml", f"extends = '../app.toml'\n{program}B = '2'")
    project.write("twin.toml", f"extends = 'sub/middle.toml'\nfault = []\n{program}C = '3'")
    assert sorted(project.run_file("twin.toml")) == ["1 2 3", "kept"]
    for name in "app.toml", "sub/middle.toml", "twin.toml":
        (tmp_path / name).unlink()
    project.zabsim("replay", "saved")
    project.zabsim("run", "saved/scenario.toml")


@pytest.mark.parametrize(
    ("base", "twin", "message"),
    [
        ("\n\nservers = 'x'", "", "base.toml:3"),
        ("\nservers = = 1", "", "base.toml:2"),
        ("# é\nsevrers = 1", "# ééé", "base.toml:2"),
        ("servers = 3", "servers = 'x'", "twin.toml:3"),
        ("extends = 'missing.toml'", "", "missing.toml"),
        ("extends = 'twin.toml'", "", "extends itself"),
    ],
)
def test_errors(project, base, twin, message):
    project.write("base.toml", base)
    project.write("twin.toml", f"extends = 'base.toml'\nname = 'twin'\n{twin}")
    assert message in project.zabsim("run", "twin.toml", code=2)
