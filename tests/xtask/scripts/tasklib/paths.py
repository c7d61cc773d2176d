"""Finds the repository, the build directory and the zabsim binary."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
TARGET = (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
# Simulated programs inherit PATH, so a run that must not depend on the caller uses this one.
SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"
# An older `java` could not run the classes that the caller's `javac` compiles.
if (_javac := shutil.which("javac")) and _javac != shutil.which("javac", path=SYSTEM_PATH):
    SYSTEM_PATH = f"{Path(_javac).parent}:{SYSTEM_PATH}"
ZABSIM_HELP = "use this binary (default: $ZABSIM, or else build a release binary)"


def find_zabsim(given: str | None = None) -> Path:
    """Return the binary that `given` or else ZABSIM names. Without either, build one."""
    if name := given or os.environ.get("ZABSIM"):
        if not (found := shutil.which(name)):
            sys.exit(f"error: cannot execute {name}\n"
                     "hint: name a zabsim binary, or name none and unset ZABSIM to build one")
        return Path(found).resolve()
    subprocess.run(["cargo", "build", "--quiet", "--release", "-p", "zabsim-scenarios"],
                   cwd=ROOT, check=True)
    return TARGET / "release/zabsim"
