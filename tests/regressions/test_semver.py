"""`cargo xtask semver` reports each kind of break in a small workspace, and allows additions."""

import os
import re
import shutil
import subprocess

from images import HERE

ROOT = HERE.parents[1]
LIBRARY = """
pub mod internal { pub struct Input; pub fn helper() {} }
pub struct Input;
pub trait Run { fn inputs(&self) -> &[Input]; }
pub struct Setup { pub seed: u64 }
pub enum Report { Started, Exited { code: u8 } }
pub enum Level { Low, High }
#[derive(Clone)] pub struct Plan(u8);
#[non_exhaustive] pub struct Options { pub jobs: u8 }
#[doc(hidden)] pub fn old_name() {}
impl Plan {
    pub async fn step(&self, by: &u8) -> u8 { *by }
    pub async fn stop(&self) {}
    pub async fn widen(&self) -> u8 { 0 }
    pub async fn iterate(&self) -> u8 { 0 }
    pub async fn nest(&self) -> impl Future<Output = u8> { async { 0 } }
    pub fn defer(&self) -> u8 { 0 }
    pub fn wait(&self) -> impl Future<Output = u8> { async { 0 } }
}
"""
MANIFEST = '[package]\nname = "demo"\nedition = "2024"\n[features]\nextra = []\n'
RUST, PACKAGES = "src/lib.rs", "sim/integrations"
ADDITIONS = [
    (RUST, "pub jobs: u8", "pub jobs: u8, pub more: u8"),
    (RUST, "fn helper()", "fn other()"),
    (RUST, "pub struct Setup", "pub use Start as Setup; pub struct Start"),
    (RUST, "pub async fn step(&self, by: &u8) -> u8 { *by }",
     "#[track_caller] pub fn step(&self, by: &u8) -> impl Future<Output = u8> { async { *by } }"),
    (RUST, "async fn stop(&self) {}", "fn stop(&self) -> impl Future<Output = ()> { async {} }"),
]
BREAKS = {
    "function demo::Run::inputs": (RUST, "&[Input]", "&[internal::Input]"),
    "required members of demo::Run": (RUST, "trait Run {", "trait Run { fn stop(&self);"),
    "all members of demo::Setup": (RUST, "seed: u64", "seed: u64, pub date: u64"),
    "all members of demo::Report": (RUST, "Started,", "Started, Stopped,"),
    "struct_field demo::Report::Exited::code": (RUST, "code: u8", "code: i32"),
    "position of demo::Level::Low": (RUST, "Low, High", "High, Low"),
    "<demo::Plan as core::clone::Clone>": (RUST, "#[derive(Clone)]", ""),
    "<demo::Plan as core::marker::Send>": (RUST, "Plan(u8)", "Plan(*const u8)"),
    "path demo::old_name": (RUST, "old_name", "new_name"),
    "function demo::Plan::widen": (RUST, "async fn widen(&self) -> u8 { 0 }",
                                   "fn widen(&self) -> impl Future<Output = u16> { async { 0 } }"),
    "function demo::Plan::iterate": (RUST, "async fn iterate(&self) -> u8 { 0 }",
                                     "fn iterate(&self) -> impl Iterator<Item = u8> { 0..1 }"),
    "function demo::Plan::nest": (RUST, "async fn nest", "fn nest"),
    "function demo::Plan::defer": (RUST, "defer(&self) -> u8 { 0 }",
                                   "defer(&self) -> impl Future<Output = u8> { async { 0 } }"),
    "feature demo/extra": ("Cargo.toml", "extra", "other"),
    "zabsim.simulate(copies)": (f"{PACKAGES}/python/zabsim/simulation.py", "copies", "count"),
    "int seeds()": (f"{PACKAGES}/java/src/main/java/zabsim/ZabsimTest.java", "int s", "long s"),
    "go Options.Seeds": (f"{PACKAGES}/go/simulate.go", "Seeds int", "Seeds uint"),
}
FACADE = """
pub use inner::{Client, Shown as Renamed};
#[doc(hidden)] pub use inner::*;
"""
INNER = """
pub struct Client { pub field: InField, #[doc(hidden)] pub hidden: Internal }
pub enum Shown { Variant(Vec<InVariant>) }
impl Client {
    pub fn documented(&self, _: String) -> Option<Shown> { None }
    pub fn argument(&self, _: impl Into<InBound>) {}
    pub fn unnameable(&self) -> private::Unnameable { private::Unnameable }
    #[doc(hidden)] pub fn internal(&self, _: Internal) {}
}
impl Iterator for Client { type Item = InItem; fn next(&mut self) -> Option<InItem> { None } }
mod private { pub struct Unnameable; }
pub struct InField; pub struct InVariant; pub struct InBound; pub struct InItem;
pub struct Internal;
"""


def run_semver(sources, option, code):
    done = subprocess.run(
        [ROOT / "tests/xtask/scripts/semver", "--sources", sources, option, sources / "api"],
        env=os.environ | {"CARGO_TARGET_DIR": "target"}, capture_output=True, text=True,
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def test_only_breaking_changes_are_reported(project):
    sources = project.directory
    project.write("Cargo.toml", MANIFEST)
    project.write(RUST, LIBRARY)
    shutil.copytree(ROOT / PACKAGES, sources / PACKAGES)
    subprocess.run(["cargo", "generate-lockfile"], cwd=sources, check=True)

    def semver(edits, option="--against", code=0):
        for file, old, new in edits:
            text = (sources / file).read_text()
            assert old in text
            project.write(file, text.replace(old, new))
        return run_semver(sources, option, code)

    semver([], "--record")
    semver(ADDITIONS)
    errors = semver(BREAKS.values(), code=1)
    assert [name for name in BREAKS if name not in errors] == [], errors


def test_a_type_without_a_page_is_reported(project):
    sources = project.directory
    dependency = '[workspace]\n[dependencies]\ninner.path = "inner"\n'
    project.write("Cargo.toml", MANIFEST.replace("demo", "zabsim") + dependency)
    project.write("inner/Cargo.toml", MANIFEST.replace("demo", "inner"))
    project.write(RUST, FACADE)
    project.write(f"inner/{RUST}", INNER)
    shutil.copytree(ROOT / PACKAGES, sources / PACKAGES)
    subprocess.run(["cargo", "generate-lockfile"], cwd=sources, check=True)
    run_semver(sources, "--record", 0)
    missing = re.findall(r"no rustdoc page: (\w+)", run_semver(sources, "--against", 1))
    assert missing == ["InBound", "InField", "InItem", "InVariant", "Unnameable"]
