"""Describe the public API of the Python, Java and Go packages. Used by the `semver` script.

Reads only the sources, so it needs neither compilers nor the packages' dependencies. It does not
follow inheritance. Java and Go declarations are compared as text.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

from released_api import Fact


def python_definition(owner: str, node: ast.stmt) -> Iterator[Fact]:
    """Describe a class, field or function. A new optional parameter changes no fact."""
    if isinstance(node, ast.ClassDef):
        yield f"{owner}.{node.name}", ", ".join(map(ast.unparse, node.bases))
        for member in node.body:
            yield from python_definition(f"{owner}.{node.name}", member)
    elif isinstance(node, ast.AnnAssign) and not ast.unparse(node.target).startswith("_"):
        yield f"{owner}.{ast.unparse(node.target)}", ""
    elif isinstance(node, ast.FunctionDef) and not re.match("_[^_]", node.name):
        name, parameters = f"{owner}.{node.name}", node.args
        positional = parameters.posonlyargs + parameters.args
        required = positional[: len(positional) - len(parameters.defaults)]
        keywords = zip(parameters.kwonlyargs, parameters.kw_defaults, strict=True)
        required += [it for it, default in keywords if default is None]
        yield name, f"requires {', '.join(it.arg for it in required)}"
        yield from ((f"{name}({it.arg})", f"position {at}") for at, it in enumerate(positional))
        yield from ((f"{name}({it.arg})", "keyword") for it in parameters.kwonlyargs)


def python(package: Path) -> Iterator[Fact]:
    """Describe the names in `__all__`, and the pytest fixtures."""
    nodes = [node for file in package.glob("*.py") for node in ast.parse(file.read_bytes()).body]
    exported = {name for node in nodes
                if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__"
                for name in ast.literal_eval(node.value)}
    # A name in `__all__` works only if the package also imports or defines it.
    top = ast.walk(ast.parse((package / "__init__.py").read_bytes()))
    exported &= {it.name for it in top
                 if isinstance(it, ast.alias | ast.ClassDef | ast.FunctionDef)}
    for node in nodes:
        if not isinstance(node, ast.ClassDef | ast.FunctionDef):
            continue
        if node.name in exported:
            yield from python_definition("python zabsim", node)
        elif any("pytest.fixture" in ast.unparse(it) for it in node.decorator_list):
            yield f"pytest fixture {node.name}", ""


def java(file: Path) -> Iterator[Fact]:
    source = file.read_text()
    # Only the hosts' JVMs call the agent's classes.
    if not re.search(r"(?m)^public ", source) or file.parent.name == "agent":
        return
    declarations = re.findall(r"(?m)^ *public ([^{;=]+)", source)
    elements = re.findall(r"(?m)^ +(\S+ \w+\(\) default) ", source)
    # The methods of an interface are public without a modifier.
    for _, body in re.findall(r"(?ms)^( *)public interface (.*?)^\1\}", source):
        elements += re.findall(r"(?m)^ +((?!return |throw )\w\S* \w+\(.*);$", body)
    for text in declarations + elements:
        without_names = re.sub(r" \w+(?=[,)])|synchronized ", "", " ".join(text.split()))
        yield f"java {file.parent.name}.{file.stem}: {without_names}", ""


def go(file: Path) -> Iterator[Fact]:
    source = file.read_text()
    for function in re.findall(r"(?m)^(func (?:\(\w+ \*?[A-Z]\w*\) )?[A-Z].*) \{", source):
        yield f"go {function}", ""
    for name, body in re.findall(r"(?ms)^type ([A-Z]\w*) struct \{(.*?)^\}", source):
        for field, kind in re.findall(r"(?m)^\t([A-Z]\w*) +(\S+)", body):
            yield f"go {name}.{field}", kind


def facts(integrations: Path) -> Iterator[Fact]:
    for top in integrations.glob("python/zabsim/__init__.py"):
        yield from python(top.parent)
    for file in integrations.glob("java/**/*.java"):
        yield from java(file)
    for file in integrations.glob("go/*.go"):
        yield from go(file)
