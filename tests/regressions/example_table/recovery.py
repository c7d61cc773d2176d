"""The rows of the recovery benchmark in tests/recovery."""

from pathlib import Path

from tasklib.paths import ROOT

from .expectations import CampaignFails, CampaignPasses
from .rows import Row, Search, Seeds, Suite
from .runner import Scenario


def twins(file: Path) -> list[Row]:
    part, text = file.parent.name, file.read_text()
    # A search costs about one CPU minute if it finds nothing.
    if file.with_suffix(".py").exists():
        setup, search, seeds = "python", Search(44), Seeds(100)
    elif file.with_suffix("").is_dir():
        setup, search, seeds = "recovery-go", Search(110), Seeds(100)
    else:
        setup, search, seeds = f"recovery-java {part}", Search(22), Seeds(30)
    name = f"{part}-{file.stem}"
    flawed = Scenario(f"target/examples/recovery/{file.stem}-flawed.toml",
                      text.replace('TWIN = "correct"', 'TWIN = "flawed"'))
    return [Row(name, flawed, setup, CampaignFails(required=16, fail_fast=True), search),
            Row(name, Scenario(str(file.relative_to(ROOT))), setup, CampaignPasses(), seeds)]


RECOVERY = Suite(
    "Find applications that do not recover from faults. Needs Go 1.24, a JDK and Curator.",
    [row for part in ("tuning", "held-out")
     for file in sorted(ROOT.glob(f"tests/recovery/{part}/*.toml")) for row in twins(file)])
