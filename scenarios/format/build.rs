//! Embeds scenario files in the binary, so that `zabsim run NAME` works from any directory.
//!
//! The files come from three directories. `library` has the named scenarios, `situations` has
//! templates for generated scenarios, and `bugs` has scripts that expose injected bugs.

use std::path::Path;
use std::{env, fs};

fn main() {
    embed("library", |name, path| {
        format!("Entry {{ name: {name:?}, text: include_str!({path:?}) }}")
    });
    for directory in ["situations", "bugs"] {
        embed(directory, |name, path| {
            format!("({name:?}, include_str!({path:?}))")
        });
    }
}

/// Writes `OUT_DIR/{directory}.rs`: a slice expression with one element for each TOML file of
/// `directory`, sorted by name. `element` formats a scenario's name and path as Rust code.
fn embed(directory: &str, element: impl Fn(&str, &str) -> String) {
    let root = env::var_os("CARGO_MANIFEST_DIR").expect("Cargo sets CARGO_MANIFEST_DIR");
    let out = env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR");
    println!("cargo::rerun-if-changed={directory}");
    let mut files: Vec<_> = fs::read_dir(Path::new(&root).join(directory))
        .expect("the directory is part of the package")
        .map(|entry| entry.expect("the directory is readable").path())
        .filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == "toml")
        })
        .collect();
    files.sort();
    let mut code = String::from("&[\n");
    for path in files {
        let name = path.file_stem().and_then(|stem| stem.to_str());
        code += &element(
            name.expect("a UTF-8 name"),
            path.to_str().expect("a UTF-8 path"),
        );
        code += ",\n";
    }
    code.push(']');
    fs::write(Path::new(&out).join(format!("{directory}.rs")), code).expect("OUT_DIR is writable");
}
