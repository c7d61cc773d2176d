"""The modules of examples/bugs/check."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/xtask/scripts"))
