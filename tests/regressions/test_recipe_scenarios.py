"""The programs in tests/clients/recipes print every line that their scenarios wait for.

Only the nightly campaign runs these scenarios under faults.
"""

import re
import shutil
import subprocess
import sys
import tomllib

import pytest
from images import HERE

ROOT = HERE.parents[1]
RECIPES = ROOT / "tests/clients/recipes"
WITH_CLAIMS = [it for it in sorted(RECIPES.glob("*.toml")) if "claims" in it.read_text()]


@pytest.fixture(scope="module")
def jar(tmp_path_factory):
    path = tmp_path_factory.mktemp("recipes") / "recipes.jar"
    subprocess.run([ROOT / "examples/jar", path, RECIPES / "Recipes.java"], check=True)
    return str(path)


@pytest.mark.parametrize("file", WITH_CLAIMS, ids=lambda it: it.stem)
def test_every_claim_pattern_matches_a_line(file, jar, project):
    [program] = tomllib.loads(file.read_text())["program"]
    installed = {"java": shutil.which("java"), "{here}/target/examples/recipes.jar": jar,
                 "target/examples/python/bin/python": sys.executable}
    command = [installed.get(it, it).replace("{here}", str(ROOT)) for it in program["run"]]
    lines = project.run(program | {"run": command, "copies": 1}, servers=1)
    claims = program["claims"] if isinstance(program["claims"], list) else [program["claims"]]
    for pattern in (claim[key] for claim in claims for key in ("from", "until") if key in claim):
        assert any(re.search(pattern.replace("(?<", "(?P<"), it) for it in lines), pattern
