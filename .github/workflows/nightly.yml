# Runs a sharded campaign with new seeds each night, merges the results, and opens one issue for
# each new failure.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      for:
        description: How long each shard runs
        default: 5h
permissions:
  contents: read
jobs:
  # The checks that are too slow for every change, and all examples in the manual.
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 355
    # The first two options are as in ci.yml. The others let steps create namespaces and mount /proc.
    container:
      image: rust:bookworm
      options: >-
        --init --security-opt seccomp=unconfined --security-opt apparmor=unconfined
        --security-opt systempaths=unconfined --cap-add SYS_ADMIN
    steps:
      - run: apt-get update && apt-get install --yes python3-pip python3-venv && git config --global safe.directory '*'
      - uses: actions/checkout@v7
      - uses: ./.github/actions/toolchains
      - uses: Swatinem/rust-cache@v2
        with:
          cache-targets: false
      # Steps use it to install Gradle, Python 3.8 and other versions of Rust.
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/nightly

  # This step mounts disk images, which the container above does not allow.
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
      - run: sudo --preserve-env env "PATH=$PATH" .ci/nightly build crash-states

  shard:
    runs-on: ubuntu-latest
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: llvm-tools
      - uses: Swatinem/rust-cache@v2
      - run: cargo xtask optimized
      - run: python3 -m venv target/examples/python && target/examples/python/bin/pip install kazoo==2.11.0
      # Every shard starts from the same corpus, which earlier campaigns built.
      - uses: actions/cache/restore@v6
        with:
          path: corpus
          key: corpus-${{ github.run_id }}
          restore-keys: corpus-
      # Each campaign has its own range of a billion seeds. The merge job reports failed runs. This
      # step fails only if zabsim cannot run the campaign or crashes.
      - env:
          FOR: ${{ inputs.for || '5h' }}
          SHARD: ${{ matrix.shard }}
        run: |
          code=0
          target/night/zabsim campaign swarm standard tests/clients/model.toml \
            --seeds "$((GITHUB_RUN_NUMBER * 1000000000)).." --for "$FOR" \
            --shard "$SHARD/4" --recheck 1% --shrink-for 20m --corpus corpus --out night || code=$?
          case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: night
          if-no-files-found: error
          overwrite: true
  merge:
    runs-on: ubuntu-latest
    needs: shard
    if: always()
    permissions:
      contents: read
      issues: write
    steps:
      - uses: actions/checkout@v7
      - uses: dtolnay/rust-toolchain@stable
      - uses: Swatinem/rust-cache@v2
      - run: cargo build --profile night --bin zabsim
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: shards
      - uses: actions/cache/restore@v6
        with:
          path: last
          key: night-${{ github.run_id }}
          restore-keys: night-
      # A missing or unfinished shard fails this step, so the previous baseline stays.
      - run: |
          code=0
          mkdir -p last
          # A retry restores the cache of its first attempt, so skip this run's own summary.
          before=$(ls last | sort -n | awk -v now="$GITHUB_RUN_NUMBER" '$1 + 0 < now + 0' | tail -n 1)
          if test -n "$before"; then set -- --after "last/$before" --allow-known; else set --; fi
          target/night/zabsim merge shards/* --require-complete "$@" --out night || code=$?
          # Indented, so that the output of programs is not rendered as Markdown.
          sed 's/^/    /' night/summary.txt >> "$GITHUB_STEP_SUMMARY"
          case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
          echo "$code" > exit-code
          cp night/summary.json "last/$GITHUB_RUN_NUMBER.json"
          ls last | sort -rn | tail -n +31 | (cd last && xargs rm -f)
      - uses: actions/cache/save@v6
        with:
          path: last
          key: night-${{ github.run_id }}
      - uses: actions/cache/restore@v6
        with:
          path: corpus
          key: corpus-${{ github.run_id }}
          restore-keys: corpus-
      - run: mkdir -p corpus night/discoveries && cp -r night/discoveries/. corpus/
      - uses: actions/cache/save@v6
        with:
          path: corpus
          key: corpus-${{ github.run_id }}
      - run: target/night/zabsim report night
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: night
          path: night
          if-no-files-found: error
          overwrite: true
      - run: cargo xtask open-issues night
        env:
          GH_TOKEN: ${{ github.token }}
      # Fail only on a failure that the previous campaign did not have. Known ones have an issue.
      - run: test "$(cat exit-code)" -eq 0
