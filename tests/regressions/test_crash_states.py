"""A run without a crash checks what a power loss would have left."""

from images import fault


def test_a_snapshot_that_is_renamed_before_its_fsync_is_reported(project):
    lag = fault({"partition": [["follower"], ["rest"]]}, 2, 6)
    limits = {"snap_count": 10, "commit_log_count": 5, "disk_diff_bytes_max": 0}
    project.scenario(servers=3, clients=2, workload=[{"kind": "mixed"}], fault=[lag], **limits)
    command = ["run", "app.toml", "--seeds", "1..10"]
    project.zabsim(*command)
    report = project.zabsim(*command, "--bug", "install-without-fsync", code=1)
    assert "could not restart if it lost power now" in report
