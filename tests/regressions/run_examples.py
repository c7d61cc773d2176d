#!/usr/bin/env python3
"""Select rows of example_table/table.py, build what they need, and run them with pytest."""

import argparse
import os
import sys
from dataclasses import replace
from importlib import invalidate_caches, metadata
from pathlib import Path

from example_table import databases, setups
from example_table.expectations import NoHints, PassesAnywhere
from example_table.rows import Row, Search, Seeds, Suite
from example_table.runner import ExampleError, Scenario, require
from example_table.table import HINTS, REPRODUCE, SUITES
from tasklib.paths import ROOT, TARGET, ZABSIM_HELP, find_zabsim
from tasklib.rotation import share

OUT = TARGET / "example-table"
PYTEST_VERSION = "9.2.0"


def natural_number(text: str) -> int:
    if int(text) < 0:
        raise argparse.ArgumentTypeError(f"{text} is negative")
    return int(text)


def names_in(suite: Suite) -> str:
    return ", ".join(dict.fromkeys(
        f"{row.name} (only if named)" if row.name in suite.on_request else row.name
        for row in suite.rows))


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="cargo xtask", description=__doc__)
    tasks = parser.add_subparsers(required=True)
    races = tasks.add_parser("races").add_subparsers(required=True)
    races.add_parser("fray", help="Compare zabsim with Fray on 20 Java races.")
    for title, suite in SUITES.items():
        task = (races if title.startswith("races ") else tasks).add_parser(
            title.split()[-1], help=suite.about, description=suite.about)
        task.set_defaults(title=title, matrix=False, file_system=None)
        add = task.add_argument
        add("names", nargs="*", metavar="NAME",
            help=f"run only the rows named NAME or NAME-*: {names_in(suite)}")
        add("-k", default="", metavar="TEXT", help="run only the rows whose label contains this")
        add("--full", action="store_true", help="run the long rows too")
        add("--seeds", "--correct-runs", "--corrected-seeds", type=natural_number, metavar="N",
            default=os.environ.get("SEEDS") or None,
            help="replace each `Seeds` budget; 0 skips its row (default: $SEEDS)")
        add("--search-seeds", "--runs", type=natural_number, metavar="N",
            help="replace each `Search` budget; 0 skips its row")
        add("--first-seed", type=natural_number, metavar="N", help="start with this seed")
        add("--zabsim", metavar="PATH", help=ZABSIM_HELP)
        mode = task.add_mutually_exclusive_group().add_argument
        mode("--list", action="store_true", help="print the selected rows, then exit")
        mode("--build", action="store_true", help="run the setups, then exit")
        mode("--no-build", action="store_true", help="reuse the results of earlier setups")
        if title == "reproduce":
            add("--matrix", action="store_true",
                help="also vary the directory, time zone, ulimit and load")
        if title == "databases":
            add("--file-system", metavar="NAME", help="use this disk model (default: ext4)")
    return parser


def rows_named(suite: Suite, name: str) -> list[Row]:
    if rows := [row for row in suite.rows if f"{row.name}-".startswith(f"{name}-")]:
        return rows
    file = Path(name).resolve()
    require(suite in (HINTS, REPRODUCE) and file.is_file(),
            f'unknown example "{name}"\nhint: pass any of: {names_in(suite)}')
    if suite is REPRODUCE:
        return [Row(file.parent.name, Scenario(str(file)), "", PassesAnywhere(), Seeds(1))]
    listed = [row for row in suite.rows if row.scenario.path == file]
    return listed or [Row(file.parent.name, Scenario(str(file)), "", NoHints(), Seeds(3))]


def apply_options(row: Row, options: argparse.Namespace) -> Row:
    count = {Seeds: options.seeds, Search: options.search_seeds}.get(type(row.budget))
    if count is not None:
        row = replace(row, budget=replace(row.budget, count=count))
    if options.first_seed is not None:
        row = replace(row, budget=replace(row.budget, first=options.first_seed))
    if options.no_build:
        row = replace(row, setup="")
    if options.matrix:
        row = replace(row, expectation=PassesAnywhere(matrix=True))
    if options.file_system:
        row = replace(row, source=databases.on_file_system(row.scenario, options.file_system))
    return row


def select(options: argparse.Namespace) -> list[Row]:
    suite = SUITES[options.title]
    rows = [row for name in dict.fromkeys(options.names) for row in rows_named(suite, name)]
    rows = rows or [row for row in suite.rows if row.name not in suite.on_request]
    rows = [apply_options(row, options) for row in rows if options.full or not row.full]
    rows = [row for row in rows if row.budget.count and options.k in row.label]
    require(rows, "no row is selected\nhint: pass only `--full --list` to see the rows")
    return rows


def rotate(rows: list[Row]) -> tuple[list[Row], list[Row]]:
    """Return this seed's share and the other rows. Rows with one name share their setup."""
    names = share(list(dict.fromkeys(row.name for row in rows)))
    return ([row for row in rows if row.name in names],
            [row for row in rows if row.name not in names])


def install_pytest() -> None:
    """Make pytest importable. An active virtual environment would change the programs' runs."""
    if PYTEST_VERSION not in [found.version for found in metadata.distributions(name="pytest")]:
        setups.install_package(OUT / "python", "pytest", PYTEST_VERSION)
        sys.path.insert(0, str(OUT / "python"))
        invalidate_caches()


def main() -> int:
    # This benchmark has no expectations, and so no rows.
    if sys.argv[1:3] == ["races", "fray"]:
        script = ROOT / "tests/races/fray_comparison.py"
        os.execv(sys.executable, [sys.executable, str(script), *sys.argv[3:]])
    options = make_parser().parse_args()
    # Other tasks use the results of --build, so it ignores the rotation.
    rows, spare_rows = (select(options), []) if options.build else rotate(select(options))
    if options.list:
        for row in rows:
            budget = f"{type(row.budget).__name__}({row.budget.count})"
            print(f"{row.label:52} {budget:12} {os.path.relpath(row.scenario.path)}")
        return 0
    # --build installs it too, so that CI's concurrent steps do not both try to.
    install_pytest()
    if options.build:
        for row in rows:
            for setup in row.setups:
                setups.prepare(setup)
            row.scenario.write()
        return 0
    from example_table.session import Session

    out = OUT / options.title.replace(" ", "-")
    return Session(rows, find_zabsim(options.zabsim), out, spare_rows).run()


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (ExampleError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
