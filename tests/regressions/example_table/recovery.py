"""The rows of the recovery benchmark in tests/recovery."""

from pathlib import Path

from tasklib.paths import ROOT

from .expectations import CampaignFails, CampaignPasses
from .rows import Row, Search, Seeds, Suite
from .runner import Scenario


def twins(file: Path, required: int, seeds: int, java_seeds: int) -> list[Row]:
    part, text = file.parent.name, file.read_text()
    # A search costs about one CPU minute if it finds nothing.
    if file.with_suffix(".py").exists():
        setup, search = "python", Search(44)
    elif file.with_suffix(".c").exists():
        setup, search = f"recovery-c {part} {file.stem}", Search(110)
    elif file.with_suffix("").is_dir():
        setup, search = "recovery-go", Search(110)
    else:
        setup, search, seeds = f"recovery-java {part}", Search(22), java_seeds
    name = f"{part}-{file.stem}"
    flawed = Scenario(f"target/examples/recovery/{file.stem}-flawed.toml",
                      text.replace('TWIN = "correct"', 'TWIN = "flawed"'))
    return [Row(name, flawed, setup, CampaignFails(required, fail_fast=True), search),
            Row(name, Scenario(str(file.relative_to(ROOT))), setup, CampaignPasses(), Seeds(seeds))]


def group(*parts: str, required: int, seeds: int, java_seeds: int) -> list[Row]:
    """Return the rows of these directories, in which campaigns must find `required` twins."""
    return [row for part in parts for file in sorted(ROOT.glob(f"tests/recovery/{part}/*.toml"))
            for row in twins(file, required, seeds, java_seeds)]


GENERAL = group("tuning", "held-out", required=16, seeds=100, java_seeds=30)
PARTIAL = group("partial-tuning", "partial-held-out", required=14, seeds=50, java_seeds=15)
RECOVERY = Suite(
    "Find applications that do not recover from faults. Needs Go 1.27, a JDK and Curator, and "
    "libzookeeper-mt-dev for `partial`.",
    GENERAL + PARTIAL)
