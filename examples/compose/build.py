#!/usr/bin/env python3
"""Build the images of the Compose examples into the OCI layout target/images.

Every image needs umoci. `lock` also needs Go and busybox-static, but no privileges. The others
need root on Debian, mmdebstrap, and either Maven with a JDK or python3-pip. An image is rebuilt
only if its recipe or files changed, so delete target/images to pick up newer Debian packages.
"""

import argparse
import hashlib
import inspect
import json
import os
import tempfile
import time
from functools import partial
from pathlib import Path

from builder import LAYOUT, ROOT, Image, fail, run
from recipes import RECIPES

# The manifest annotation that holds the hash of an image's source files.
SOURCES_ANNOTATION = "zabsim.examples.sources"


def source_hash(tag: str) -> str:
    recipe = RECIPES[tag]
    digest = hashlib.sha256(source_hash(recipe.base).encode() if recipe.base else b"")
    function = partial(recipe.build)
    digest.update(f"{inspect.getsource(function.func)}{function.args}".encode())
    for pattern in ["examples/compose/builder.py", *recipe.sources]:
        for file in sorted(filter(Path.is_file, ROOT.glob(pattern))):
            digest.update(file.name.encode() + b"\0" + file.read_bytes())
    return digest.hexdigest()


def is_up_to_date(tag: str) -> bool:
    for entry in json.loads((LAYOUT / "index.json").read_text())["manifests"] or []:
        if entry.get("annotations", {}).get("org.opencontainers.image.ref.name") == tag:
            manifest = json.loads(LAYOUT.joinpath("blobs", *entry["digest"].split(":")).read_text())
            return bool(manifest.get("annotations", {}).get(SOURCES_ANNOTATION) == source_hash(tag))
    return False


def build(tag: str) -> None:
    recipe = RECIPES[tag]
    if recipe.needs_root and os.geteuid() != 0:
        fail(f"building {tag} needs root", "run as root, or build only lock")
    if recipe.base and not is_up_to_date(recipe.base):
        build(recipe.base)
    start = time.monotonic()
    with tempfile.TemporaryDirectory() as directory:
        # A failed build must not leave an incomplete image under the final tag.
        image = Image("incomplete", recipe.base, Path(directory))
        recipe.build(image)
    run("umoci", "config", "--image", image.reference, "--tag", tag, "--no-history",
        f"--manifest.annotation={SOURCES_ANNOTATION}={source_hash(tag)}")
    run("umoci", "remove", "--image", image.reference)
    run("umoci", "gc", "--layout", LAYOUT)
    # umoci creates private files, but other users must be able to run what root has built.
    run("chmod", "-R", "a+rX", LAYOUT)
    print(f"built {tag} in {time.monotonic() - start:.0f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    known = ", ".join(RECIPES)
    parser.add_argument("tags", nargs="*", metavar="NAME", help=f"build only these of: {known}")
    tags = parser.parse_args().tags or list(RECIPES)
    for tag in tags:
        if tag not in RECIPES:
            fail(f'unknown image "{tag}"', f"pass one of: {known}")
    os.chdir(ROOT)
    os.umask(0o022)
    if not LAYOUT.exists():
        LAYOUT.parent.mkdir(exist_ok=True)
        run("umoci", "init", "--layout", LAYOUT)
    for tag in tags:
        if is_up_to_date(tag):
            print(f"{tag} is up to date")
        else:
            build(tag)


if __name__ == "__main__":
    main()
