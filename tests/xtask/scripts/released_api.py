"""Describe the Rust API from rustdoc's JSON output. Used by the `semver` script.

Every released item, field, variant, method and trait implementation must still exist with the same
type. Re-exports and type aliases are followed across crates. A type that callers can construct or
match exhaustively must have no new members. An `async fn` may become the equivalent function that
returns `impl Future`.
"""

import ast
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# An item with the rustdoc output of the crate that defines it.
Located = tuple[Json, Json]
# The name of a part of the API, and a description that must not change.
Fact = tuple[str, str]

TYPE_KINDS = {"struct", "enum", "trait", "type_alias"}
# Stable Rust cannot name these traits.
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
FUTURE = ["core", "future", "future", "Future"]


def public_io_paths(text: str) -> str:
    """Name I/O types as `std::io` exports them. Rust 1.100 defines some in `core` and `alloc`."""
    return re.sub(r"\b(?:core|alloc|std)::io::(?:[a-z_]+::)*", "std::io::", text)


class Api:
    """The rustdoc output of all crates of one commit."""

    def __init__(self, files: Iterable[Path]) -> None:
        self.crates: dict[str, Json] = {file.stem: json.loads(file.read_text()) for file in files}
        self.definitions: dict[tuple[str, ...], Located] = {
            (summary["kind"], *summary["path"]): (crate, crate["index"][key])
            for crate in self.crates.values()
            for key, summary in crate["paths"].items()
            if summary["crate_id"] == 0 and key in crate["index"]
        }

    def find(self, crate: Json, item_id: int | None) -> Located | None:
        """Return an item's definition, or None if it is outside the workspace."""
        key = str(item_id)
        if key in crate["index"]:
            return crate, crate["index"][key]
        summary = crate["paths"].get(key)
        return summary and self.definitions.get((summary["kind"], *summary["path"]))

    def walk(self, path: str, crate: Json, module: Json) -> Iterator[tuple[str, Located | None]]:
        """Yield the path and definition of every item below a module."""
        for item_id in module["inner"]["module"]["items"]:
            item = crate["index"][str(item_id)]
            use = item["inner"].get("use")
            found = self.find(crate, use["id"]) if use else (crate, item)
            name = use["name"] if use else item["name"]
            if name in (None, "_", "internal"):
                continue
            inner = path if use and use["is_glob"] else f"{path}::{name}"
            if inner != path:
                yield inner, found
            if found and "module" in found[1]["inner"]:
                yield from self.walk(inner, *found)

    def resolve(self, found: Located) -> Located:
        """Follow a type alias that only renames a type of the workspace."""
        crate, item = found
        path = item["inner"].get("type_alias", {}).get("type", {}).get("resolved_path")
        target = self.find(crate, path["id"]) if path and not path["args"] else None
        return self.resolve(target) if target else found

    def items(self) -> Iterator[tuple[str, Located | None]]:
        """Yield the path and definition of every public item."""
        for name, crate in self.crates.items():
            for path, found in self.walk(name, crate, crate["index"][str(crate["root"])]):
                yield path, found and self.resolve(found)


class Describer:
    """Describes the items at the released paths, in terms that do not depend on the commit."""

    def __init__(self, api: Api, released_paths: set[str], async_paths: Iterable[str] = ()) -> None:
        """`async_paths` has the functions that the release declares as `async fn`."""
        self.api = api
        self.async_paths = set(async_paths)
        self.items = [(path, found) for path, found in api.items() if path in released_paths]
        # A type's name is its first released path, because its definition may have moved.
        self.names: dict[int, str] = {}
        for path, found in sorted(self.items, key=lambda it: it[0]):
            if found:
                self.names.setdefault(id(found[1]), path)

    def render(self, crate: Json, value: object, owner: str) -> str:
        """Return a type or a signature as text. `owner` replaces `Self`."""
        if isinstance(value, list):
            return ", ".join(filter(None, (self.render(crate, it, owner) for it in value)))
        if not isinstance(value, dict):
            return str(value or "")
        if value == {"generic": "Self"}:
            return owner
        if "resolved_path" in value:
            return self.render(crate, value["resolved_path"], owner)
        if "id" in value:
            return self.render_path(crate, value, owner)
        if "is_c_variadic" in value:
            # The names of parameters do not matter.
            value = {**value, "inputs": [it for _, it in value["inputs"]]}
        parts = ((key, self.render(crate, it, owner)) for key, it in value.items())
        return " ".join(f"{key}({text})" for key, text in parts if text)

    def render_path(self, crate: Json, path: Json, owner: str) -> str:
        parts = crate["paths"].get(str(path["id"]), {}).get("path", [path["path"]])
        name = parts[-1] if parts[0] in self.api.crates else public_io_paths("::".join(parts))
        if found := self.api.find(crate, path["id"]):
            alias = found[1]["inner"].get("type_alias")
            if alias and not path["args"]:
                return self.render(found[0], alias["type"], owner)
            name = self.names.get(id(found[1]), name)
        arguments = self.render(crate, path["args"], owner)
        return f"{name}<{arguments}>" if arguments else name

    def describe(self, path: str, crate: Json, item: Json, owner: str) -> Iterator[Fact]:
        [(kind, inner)] = item["inner"].items()
        if kind == "function" and path in self.async_paths:
            inner = as_async(crate, inner)
        signature = inner if kind == "struct_field" else None
        if kind != "struct_field" and isinstance(inner, dict):
            signature = [inner.get(key) for key in ("generics", "bounds", "sig", "type")]
        if kind == "function":
            yield f"qualifiers of {path}", str({**inner["header"], "is_const": None})
            if inner["header"]["is_const"]:
                yield f"const fn {path}", ""
        yield f"{kind} {path}", self.render(crate, signature, owner)
        if kind not in ("struct", "enum", "variant", "trait"):
            return
        ids, has_private_members = member_ids(inner)
        members = [crate["index"][str(it)] for it in ids]
        if kind == "trait":
            required = (it for it in members if not it["inner"].get("function", {}).get("has_body"))
            yield f"required members of {path}", ", ".join(sorted(it["name"] for it in required))
        elif not has_private_members and "non_exhaustive" not in item["attrs"]:
            yield f"all members of {path}", ", ".join(sorted(it["name"] for it in members))
        if inner.get("is_dyn_compatible"):
            yield f"dyn {path}", ""
        if kind == "enum" and all(it["inner"]["variant"]["kind"] == "plain" for it in members):
            # Callers can cast these variants to integers.
            for at, variant in enumerate(members):
                explicit = variant["inner"]["variant"]["discriminant"] or {}
                yield f"position of {path}::{variant['name']}", explicit.get("value", str(at))
        for impl_id in inner.get("impls", []):
            impl = crate["index"][str(impl_id)]["inner"]["impl"]
            if impl["trait"] is None:
                members += [crate["index"][str(it)] for it in impl["items"]]
            elif not impl["blanket_impl"] and not impl["is_negative"]:
                yield from self.describe_impl(crate, impl, owner)
        for member in members:
            yield from self.describe(f"{path}::{member['name']}", crate, member, owner)

    def describe_impl(self, crate: Json, impl: Json, owner: str) -> Iterator[Fact]:
        trait = self.render(crate, impl["trait"], owner)
        if trait.rpartition("::")[2] in UNSTABLE_TRAITS:
            return
        name = f"<{self.render(crate, impl['for'], owner)} as {trait}>"
        bounds = None if impl["is_synthetic"] else impl["generics"]
        yield f"impl {name}", self.render(crate, bounds, owner)
        for item in (crate["index"][str(it)] for it in impl["items"]):
            if "assoc_type" in item["inner"]:
                yield from self.describe(f"{name}::{item['name']}", crate, item, owner)

    def facts(self) -> Iterator[Fact]:
        for path, found in self.items:
            yield f"path {path}", ""
            if found and TYPE_KINDS.isdisjoint(found[1]["inner"]):
                yield from self.describe(path, *found, path)
            elif found:
                name = self.names[id(found[1])]
                yield f"type {path}", name
                if name == path:
                    yield from self.describe(path, *found, path)


def async_functions(facts: Iterable[Fact]) -> Iterator[str]:
    """Yield the path of each `async fn` in a listing."""
    for name, text in facts:
        if name.startswith("qualifiers of ") and ast.literal_eval(text)["is_async"]:
            yield name.removeprefix("qualifiers of ")


def as_async(crate: Json, function: Json) -> Json:
    """Rewrite `fn() -> impl Future<Output = T>` as `async fn() -> T`. Keep any other function."""
    match function["header"]["is_async"], function["sig"]["output"]:
        case False, {"impl_trait": [{"trait_bound": {"trait": trait}}]}:
            if crate["paths"][str(trait["id"])]["path"] != FUTURE or not trait["args"]:
                return function
            match trait["args"]["angle_bracketed"]["constraints"]:
                case [{"binding": {"equality": {"type": output}}}]:
                    header = function["header"] | {"is_async": True}
                    signature = function["sig"] | {"output": output}
                    return function | {"header": header, "sig": signature}
    return function


def member_ids(inner: Json) -> tuple[list[int], bool]:
    """Return the public fields, variants or trait items, and whether there are private ones."""
    if not isinstance(shape := inner.get("kind"), dict):
        return inner.get("variants", []) + inner.get("items", []), False
    [fields] = shape.values()
    if isinstance(fields, list):
        return [it for it in fields if it is not None], None in fields
    return fields["fields"], fields["has_stripped_fields"]
