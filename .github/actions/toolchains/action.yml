name: toolchains
description: Installs the toolchains that docs/internals/testing.md lists
runs:
  using: composite
  steps:
    # tests/data/instructions.json must have a count for this compiler.
    - uses: dtolnay/rust-toolchain@1.100.1
      with:
        components: rustfmt, clippy, llvm-tools
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - uses: actions/setup-go@v7
      with:
        go-version-file: examples/go/go.mod
        cache: false
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
