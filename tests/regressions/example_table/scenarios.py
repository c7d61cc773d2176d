"""Scenarios that are generated, or that need more than a file name."""

import json

from tasklib.paths import ROOT, SYSTEM_PATH

from .runner import Scenario
from .setups import APPLICATIONS, RACES


def system(name: str, *options: str) -> Scenario:
    return Scenario(f"examples/{name}.toml", search_path=SYSTEM_PATH, options=options)


def application(name: str, twin: str) -> Scenario:
    """PATH selects the flawed or the correct twin."""
    return Scenario(f"tests/applications/{name}.toml",
                    search_path=f"{APPLICATIONS / twin}:/usr/bin:/bin")


def paused_sdk(language: str) -> Scenario:
    text = (ROOT / "examples/properties/sdk.toml").read_text()
    text += f'[[fault]]\nat = "1s"\ndo = {{ pause = "{language}" }}\nfor = "3s"\n'
    return Scenario(f"target/examples/properties/paused-{language}.toml", text)


def hint_twin(hint: str, variant: str, copies: int, is_error: bool = False) -> Scenario:
    text = (ROOT / "tests/clients/hints/twins.toml.in").read_text()
    text = text.replace("HINT", hint).replace("VARIANT", variant)
    text = text.replace("COPIES", f'{copies}\nhints = "error"' if is_error else str(copies))
    return Scenario(f"target/examples/hints/{hint}-{'error' if is_error else variant}.toml", text)


def race_job(name: str, command: list[str]) -> str:
    """Return a scenario that runs one job without servers, and fails if the job prints FOUND."""
    return (f'name = "{name}"\nservers = 0\nduration = "5s"\n\n'
            f'[[program]]\nname = "app"\nrun = {json.dumps(command)}\nkind = "job"\n'
            'expect = [{ never_prints = "^FOUND " }]\n')


def classic_race(language: str, command: str, variant: str) -> Scenario:
    racy = race_job("racy", command.split())
    texts = {
        "racy": racy,
        # This checkpoint is among the preemptions.
        "branched": racy + '\n[[branch]]\nat = "2ms"\nparent_seed = 2\n',
        "corrected": race_job("corrected", [*command.split(), "corrected"]),
    }
    return Scenario(f"{variant}.toml", texts[variant], RACES / "classic" / language)


def public_race(name: str, version: str) -> Scenario:
    text = (ROOT / f"tests/races/public/{name}.toml").read_text()
    return Scenario(f"{name}.toml", text, RACES / "public" / name / version)
