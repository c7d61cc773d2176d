//! Identifies this build in saved runs and campaigns.

/// The commit of this build, or `unknown`. A hash of the sources is appended unless they match the
/// commit. See `build.rs`.
pub const COMMIT: &str = env!("ZABSIM_COMMIT");

/// Returns the version with the commit as SemVer build metadata, as in `0.1.0+2759423…`.
pub fn build() -> String {
    let version = env!("CARGO_PKG_VERSION");
    format!("{version}+{}", COMMIT.replace('+', "."))
}
