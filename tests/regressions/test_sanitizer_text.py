"""A log line that quotes a sanitizer or Go's race detector is no report."""

import pytest
from images import job, without_image

OVERFLOW = "a.c:6:15: runtime error: signed integer overflow: 1 + 2147483647 cannot be represented"
QUOTES = [
    "grep the output for WARNING: DATA RACE",
    "WARNING: DATA RACE",
    "known issue: ==1==ERROR: AddressSanitizer: heap-use-after-free on address 0x60",
    "ERROR: LeakSanitizer: not available in this build",
    "WARNING: MemorySanitizer: disabled",
    "ignoring WARNING: ThreadSanitizer: data race (pid=7)",
    "pattern 3 is ERROR: HWAddressSanitizer: tag-mismatch",
    f"this release fixes `{OVERFLOW}`",
    f'message="{OVERFLOW}"',
    "src/main.rs:10:5: runtime error: connection refused",
]
REPORTS = [
    "worker | WARNING: DATA RACE\ntick\nworker | Write at 0x00c0 by main goroutine:",
    "loading...==1==ERROR: AddressSanitizer: SEGV on unknown address\n    #0 0x55 in main a.c:6",
    "==1==ERROR: AddressSanitizer: heap-use-after-free on address 0x60",
    "WARNING: ThreadSanitizer: data race (pid=7)",
    f"worker | {OVERFLOW}",
    f"checking totals {OVERFLOW}",
    f"my project/{OVERFLOW}",
]


@pytest.mark.parametrize("line", QUOTES)
def test_a_quote_passes(project, line):
    assert project.run(without_image(job(run=["echo", line]))) == [line]


@pytest.mark.parametrize("report", REPORTS)
def test_a_report_fails(project, report):
    assert "found a bug" in project.error(without_image(job(run=["echo", report])), code=1)


def test_quotes_do_not_hide_a_report_in_long_output(project):
    files = {"quotes": "\n".join(QUOTES[2:]) + "\n", "report": REPORTS[0] + "\n"}
    program = job("cat quotes; seq 110000; cat report; seq 999", files=files)
    assert "Go's race detector found a bug" in project.error(without_image(program), code=1)
