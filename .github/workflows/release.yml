# Builds and tests the wheels, archives and container images. For a version tag, attaches them to a
# draft release. A maintainer publishes the draft and uploads the wheels to PyPI.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  build:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: x86_64 }
          - { runner: ubuntu-24.04-arm, arch: aarch64 }
    runs-on: ${{ matrix.runner }}
    # The ARM64 binary needs at most this image's glibc, 2.36. --init and seccomp are as in ci.yml.
    # The other options let the image's test mount /proc and /dev.
    container:
      image: rust:bookworm
      options: >-
        --security-opt seccomp=unconfined --security-opt apparmor=unconfined --cap-add SYS_ADMIN
        --init
    steps:
      - run: apt-get update && apt-get install --yes python3-pip python3-venv && git config --global safe.directory '*'
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: llvm-tools
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      # `cargo xtask portable` installs glibc 2.28 with micromamba.
      - if: matrix.arch == 'x86_64'
        uses: mamba-org/setup-micromamba@v3
      - run: cargo xtask dist target/dist
      - name: Check that the tag matches the version
        if: github.ref_type == 'tag'
        run: ls target/dist/zabsim-"${GITHUB_REF_NAME#v}"-*-linux.tar.gz
      # Only x86-64 can run unmodified programs.
      - if: matrix.arch == 'x86_64'
        run: cargo xtask pytest-simulate --zabsim target/night/zabsim --seeds 50
      - name: Add the architecture to the image's file name
        run: for file in target/dist/*-image.tar.gz; do mv "$file" "${file%-image.tar.gz}-${{ matrix.arch }}-image.tar.gz"; done
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.arch }}
          path: target/dist
          if-no-files-found: error

  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
      - run: sha256sum zabsim-* > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag zabsim-* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
