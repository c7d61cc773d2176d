# Runs the scenarios in `coordination/` as a nightly campaign in four shards, and reports new
# failures. Save this file as .github/workflows/night.yml, and set ZABSIM_GIT to zabsim's URL.
name: night
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  ZABSIM_GIT: https://example.org/zabsim.git
  FOR: 5h
jobs:
  # Builds the command once, so that all jobs use the same version.
  build:
    runs-on: ubuntu-latest
    steps:
      - run: cargo install --locked --profile night --root zabsim-command --git "$ZABSIM_GIT" zabsim-scenarios
      - uses: actions/upload-artifact@v7
        with:
          name: zabsim-command
          path: zabsim-command/bin
          overwrite: true
  shard:
    runs-on: ubuntu-latest
    needs: build
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: zabsim-command
          path: zabsim-command
      # An artifact does not keep the modes of its files.
      - run: chmod +x zabsim-command/zabsim && echo "$PWD/zabsim-command" >> "$GITHUB_PATH"
      # Each campaign uses a new range of seeds. The listed exit codes are verdicts, which the merge
      # job reports. Any other code means that zabsim did not finish.
      - run: |
          code=0
          zabsim campaign coordination/*.toml --seeds "${GITHUB_RUN_NUMBER}000000000.." --for "$FOR" \
            --shard ${{ matrix.shard }}/4 --no-shrink --out shard || code=$?
          case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
          test -s shard/summary.json
      # The hosts' files and Python's caches can contain secrets. The former can also have names
      # that an artifact cannot have.
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: |
            shard
            !shard/**/hosts/**
            !shard/**/bytecode.bin
          overwrite: true
  merge:
    runs-on: ubuntu-latest
    needs: shard
    if: always()
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: zabsim-command
          path: zabsim-command
      - run: chmod +x zabsim-command/zabsim && echo "$PWD/zabsim-command" >> "$GITHUB_PATH"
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
          # The baseline is the latest earlier campaign, so a retry never compares with itself.
          before=$(ls last | sort -n | awk -v now="$GITHUB_RUN_NUMBER" '$1 + 0 < now + 0' | tail -n 1)
          if test -n "$before"; then set -- --after "last/$before" --allow-known; else set --; fi
          zabsim merge shards/* --require-complete "$@" --out night || code=$?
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
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: night
          path: night
          overwrite: true
      # Fail only on a failure that the previous campaign did not have.
      - run: test "$(cat exit-code)" -eq 0
