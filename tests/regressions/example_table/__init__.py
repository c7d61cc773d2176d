"""The table of examples (table.py) and its harness. ../run_examples.py is the command."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "xtask/scripts"))
