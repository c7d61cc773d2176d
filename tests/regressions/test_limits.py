"""Memory bounds that only a full-size input can show."""

import os
import subprocess

import pytest


@pytest.mark.slow
def test_the_report_of_a_one_hour_run_stays_under_2_gb(tmp_path):
    zabsim = os.environ["ZABSIM"]
    (tmp_path / "hour.toml").write_text('name="w"\nduration="60m"\n[[workload]]\nkind="lock"\n')
    subprocess.run([zabsim, "run", "hour.toml", "--out", "saved"], cwd=tmp_path, check=True)
    pid = os.posix_spawn(zabsim, [zabsim, "report", tmp_path / "saved"], os.environ)
    _, status, usage = os.wait4(pid, 0)
    assert status == 0
    assert (tmp_path / "saved/report.html").stat().st_size > 100_000
    assert usage.ru_maxrss * 1024 < 2e9
