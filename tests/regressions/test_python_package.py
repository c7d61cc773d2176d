"""The modules of the Python package have no import cycles."""

import ast
import graphlib
from collections.abc import Iterator

import pytest
from images import HERE

PACKAGE = HERE.parents[1] / "sim/integrations/python/zabsim"


def imported_modules(source: str, modules: set[str]) -> Iterator[str]:
    """Yield the package's modules that `source` imports, also inside functions."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.ImportFrom(level=1, module=str(module)):
                yield module
            case ast.ImportFrom(level=1) | ast.ImportFrom(module="zabsim"):
                for alias in node.names:
                    yield alias.name if alias.name in modules else "__init__"
            case ast.Import(names=names) if any(alias.name == "zabsim" for alias in names):
                yield "__init__"


def import_order(sources: dict[str, str]) -> list[str]:
    """Return the modules with each after its imports. Raise `CycleError` if that is impossible."""
    imports = {name: set(imported_modules(text, set(sources))) for name, text in sources.items()}
    return list(graphlib.TopologicalSorter(imports).static_order())


@pytest.mark.parametrize("line", ["from . import run", "import zabsim", "from .top import run"])
def test_a_cycle_is_detected(line):
    sources = {
        "__init__": "from .top import run",
        "top": "from . import bottom",
        "bottom": f"def late():\n    {line}",
    }
    with pytest.raises(graphlib.CycleError):
        import_order(sources)


def test_the_package_has_no_import_cycle():
    order = import_order({file.stem: file.read_text() for file in PACKAGE.glob("*.py")})
    assert order.index("search") < order.index("simulation") < order.index("__init__")
