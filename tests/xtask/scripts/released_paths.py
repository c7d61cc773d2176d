"""Write a crate that names every public path of a release. Used by the `semver` script.

Usage: released_paths.py RUSTDOC_JSON_DIRECTORY OUTPUT_DIRECTORY

The crate imports each item and links to each field, variant and method, so `cargo doc` fails on it
if the current workspace has lost one. Re-exports are followed across the released crates.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# An item with the rustdoc output of the crate that defines it.
Located = tuple[Json, Json]

LINK_PREFIXES = {"function": "method@", "struct_field": "field@"}


class Release:
    """The rustdoc output of all released crates."""

    def __init__(self, directory: Path) -> None:
        files = sorted(directory.glob("*.json"))
        self.crates: dict[str, Json] = {file.stem: json.loads(file.read_text()) for file in files}
        self.definitions: dict[tuple[str, ...], Located] = {
            (summary["kind"], *summary["path"]): (crate, crate["index"][key])
            for crate in self.crates.values()
            for key, summary in crate["paths"].items()
            if summary["crate_id"] == 0 and key in crate["index"]
        }

    def find(self, crate: Json, item_id: int | None) -> Located | None:
        """Return an item's definition, or None if it is outside the released crates."""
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


def members(crate: Json, item: Json) -> Iterator[Json]:
    """Yield the named public fields, variants and associated items of a type or trait."""
    [(kind, inner)] = item["inner"].items()
    if kind not in ("struct", "enum", "trait"):
        return
    ids = inner.get("variants", []) + inner.get("items", [])
    if kind == "struct" and "plain" in inner["kind"]:
        ids += inner["kind"]["plain"]["fields"]
    for impl_id in inner.get("impls", []):
        impl = crate["index"][str(impl_id)]["inner"]["impl"]
        if impl["trait"] is None:
            ids += impl["items"]
    yield from (crate["index"][str(item_id)] for item_id in ids)


def main() -> None:
    release, output = Release(Path(sys.argv[1])), Path(sys.argv[2])
    if "zabsim" not in release.crates:
        sys.exit(f"error: no rustdoc JSON for zabsim in {sys.argv[1]}")

    imports: set[str] = set()
    links: set[str] = set()
    for name, crate in release.crates.items():
        for path, found in release.walk(name, crate, crate["index"][str(crate["root"])]):
            imports.add(path)
            for member in members(*found) if found else ():
                prefix = LINK_PREFIXES.get(next(iter(member["inner"])), "")
                links.add(f"{prefix}{path}::{member['name']}")
    lines = ["#![deny(rustdoc::broken_intra_doc_links, rustdoc::private_intra_doc_links)]"]
    lines += [f"//! [{link}]\n//!" for link in sorted(links)]
    lines += [f"use {path} as _;" for path in sorted(imports)]

    command = ["cargo", "metadata", "--no-deps", "--format-version=1"]
    workspace = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    manifest = ["[workspace]", "[package]", 'name = "probe"', 'edition = "2024"', "[dependencies]"]
    for package in workspace["packages"]:
        if package["name"].replace("-", "_") in release.crates:
            directory = json.dumps(str(Path(package["manifest_path"]).parent))
            manifest.append(f"{package['name']} = {{ path = {directory} }}")

    (output / "src").mkdir(parents=True, exist_ok=True)
    (output / "src/lib.rs").write_text("\n".join(lines) + "\n")
    (output / "Cargo.toml").write_text("\n".join(manifest) + "\n")
    print(f"checking {len(imports)} paths and {len(links)} members of {len(release.crates)} crates")


if __name__ == "__main__":
    main()
