# The checks for every change, followed by a short campaign.
name: ci
on: [push, pull_request]
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-latest
    # Tests use Debian 12's ZooKeeper. Programs are deterministic only if zabsim can disable ASLR.
    # Without --init, orphaned processes remain as zombies.
    container: { image: "rust:bookworm", options: --init --security-opt seccomp=unconfined }
    steps:
      - run: apt-get update && apt-get install --yes python3-pip python3-venv && git config --global safe.directory '*'
      - uses: actions/checkout@v7
      - uses: ./.github/actions/toolchains
      # The action would keep only parts of the tools that the steps install below target/.
      - uses: Swatinem/rust-cache@v2
        with:
          cache-targets: false
      - run: .ci/run
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: campaign
          path: target/campaign
          if-no-files-found: ignore

  # Runs all examples in the manual, including slow builds and real servers, and checks rustdoc
  # links.
  examples:
    runs-on: ubuntu-latest
    container: { image: "rust:bookworm", options: --init --security-opt seccomp=unconfined }
    steps:
      - run: apt-get update && apt-get install --yes python3-pip python3-venv && git config --global safe.directory '*'
      - uses: actions/checkout@v7
      - uses: ./.github/actions/toolchains
      - uses: Swatinem/rust-cache@v2
        with:
          cache-targets: false
      - run: .ci/nightly install build live-ensemble rustdoc manual
