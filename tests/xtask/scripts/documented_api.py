"""Find the types that a crate's documentation mentions, but has no page for.

`cargo doc -p CRATE --no-deps` has a page for another crate's type only if a re-export that is not
hidden leads to it. Used by the `semver` script.
"""

from collections.abc import Iterator

from released_api import Api, Json, Located, member_ids


def is_hidden(item: Json) -> bool:
    return {"other": "#[doc(hidden)]"} in item["attrs"]


def pages(api: Api, path: str, crate: Json, module: Json) -> Iterator[tuple[str, Located]]:
    """Yield the path and definition of every item below a module that is not hidden."""
    for item_id in module["inner"]["module"]["items"]:
        item = crate["index"][str(item_id)]
        use = item["inner"].get("use")
        found = api.find(crate, use["id"]) if use else (crate, item)
        if not found or is_hidden(item) or is_hidden(found[1]):
            continue
        inner = path if use and use["is_glob"] else f"{path}::{(use or item)['name']}"
        if "module" in found[1]["inner"]:
            yield from pages(api, inner, *found)
        else:
            yield inner, found


def references(value: object) -> Iterator[Json]:
    """Yield each reference to a type or a trait in a signature."""
    if isinstance(value, dict):
        if "id" in value:
            yield value
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from references(part)


def mentions(api: Api, path: str, crate: Json, item: Json) -> Iterator[tuple[str, Json]]:
    """Yield each declaration on an item's page, with each type that it refers to."""
    if is_hidden(item):
        return
    [(kind, inner)] = item["inner"].items()
    yield from ((path, reference) for reference in references(inner))
    if kind not in ("struct", "enum", "variant", "trait"):
        return
    members = [crate["index"][str(member_id)] for member_id in member_ids(inner)[0]]
    for block in (crate["index"][str(impl_id)] for impl_id in inner.get("impls", [])):
        impl = block["inner"]["impl"]
        if is_hidden(block) or impl["blanket_impl"]:
            continue
        items = (crate["index"][str(item_id)] for item_id in impl["items"])
        if not impl["trait"]:
            members += items
        elif not api.find(crate, impl["trait"]["id"]):
            # Callers of a trait such as `Future` get its associated types.
            members += (member for member in items if "assoc_type" in member["inner"])
    for member in members:
        yield from mentions(api, f"{path}::{member['name']}", crate, member)


def missing_pages(api: Api, name: str) -> Iterator[tuple[str, str]]:
    """Yield each workspace type without a page in crate `name`, and a declaration that has it."""
    root = api.crates[name]
    documented = list(pages(api, name, root, root["index"][str(root["root"])]))
    with_page = {id(item) for _, (_, item) in documented}
    for path, (crate, item) in documented:
        for declaration, reference in mentions(api, path, crate, item):
            found = api.find(crate, reference["id"])
            # rustdoc omits a type that no public path leads to.
            summary = crate["paths"].get(str(reference["id"]))
            is_external = summary and summary["path"][0] not in api.crates
            if not is_external and not (found and id(found[1]) in with_page):
                yield reference["path"].rpartition("::")[2], declaration
