"""Lists the fields of the official schemas by path, such as `Pod.spec.containers.name`."""

import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import apiserver

COMPOSE_MODULE = "github.com/compose-spec/compose-go/v2"

Schema = dict[str, Any]


def resolve(schema: Schema, root: Schema) -> Schema:
    if "$ref" not in schema:
        return schema
    for key in schema["$ref"].split("/")[1:]:
        root = root[key]
    return root


def walk(schema: Schema, root: Schema, path: str) -> Iterator[tuple[str, Schema]]:
    """Yield each field below `path`. Items of lists and entries with free names add no level."""
    schema = resolve(schema, root)
    parts = [part for key in ("oneOf", "anyOf", "allOf") for part in schema.get(key, [])]
    parts += [schema.get("items"), schema.get("additionalProperties")]
    parts += schema.get("patternProperties", {}).values()
    for part in parts:
        if isinstance(part, dict):
            yield from walk(part, root, path)
    for name, field in schema.get("properties", {}).items():
        yield f"{path}.{name}", field
        yield from walk(field, root, f"{path}.{name}")


def describe_type(schema: Schema, root: Schema) -> str:
    """Return the type of a Kubernetes field in the notation of zabsim's tables."""
    is_quantity = schema.get("$ref", "").endswith(".Quantity")
    schema = resolve(schema, root)
    if is_quantity or schema.get("format") == "int-or-string":
        return "quantity" if is_quantity else "int-or-text"
    if "items" in schema:
        return f"[{describe_type(schema['items'], root)}]"
    if "additionalProperties" in schema:
        return f"{{{describe_type(schema['additionalProperties'], root)}}}"
    names = {"string": "text", "integer": "int", "boolean": "bool", "object": "mapping"}
    return "|".join(schema.get("enum", [])) or names[schema["type"]]


def kubernetes(server: apiserver.ApiServer) -> dict[str, str]:
    """Return the type of each field of the kinds that zabsim translates."""
    root = server.request("/openapi/v2")[1]
    return {
        path: describe_type(field, root)
        for name, schema in root["definitions"].items()
        if (kind := name.rpartition(".")[2]) in apiserver.KINDS
        for path, field in walk(schema, root, kind)
    }


def compose(programs: Path) -> dict[str, str]:
    """Return each key of the schema that docker-compose was built with, without a type."""
    binary = (programs / "docker-compose").read_bytes()
    version = re.findall(rf"dep\t{COMPOSE_MODULE}\t(\S+)".encode(), binary)[0].decode()
    download = ["go", "mod", "download", "-json", f"{COMPOSE_MODULE}@{version}"]
    with tempfile.TemporaryDirectory() as directory:
        module = json.loads(subprocess.check_output(download, cwd=directory))
    root = json.loads(Path(module["Dir"], "schema/compose-spec.json").read_text())
    return {path: "" for path, _ in walk(root, root, "File")}
