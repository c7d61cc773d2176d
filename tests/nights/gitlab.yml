# Runs the scenarios in `coordination/` as a nightly campaign in four shards. Include this file from
# .gitlab-ci.yml, add a pipeline schedule, and set ZABSIM_GIT to zabsim's URL.
#
# The file shares the pipeline with your jobs, so it has no global variables or common job names.
# If you list your own `stages`, include `test`.
.zabsim:
  image: rust
  variables:
    ZABSIM_GIT: https://example.org/zabsim.git
    # Hosted runners stop a job after 3 hours, and the last runs can take another 30 minutes.
    FOR: 140m

# Builds the command once, so that all jobs use the same version.
zabsim-build:
  extends: .zabsim
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  timeout: 2h
  script:
    - cargo install --locked --profile night --root zabsim-command --git "$ZABSIM_GIT" zabsim-scenarios
  artifacts:
    paths: [zabsim-command/bin]
    expire_in: 1 week

zabsim-shard:
  extends: .zabsim
  stage: test
  needs: [zabsim-build]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel: 4
  timeout: 3h
  script:
    # Each campaign uses a new range of seeds. The listed exit codes are verdicts, which the merge
    # job reports. Any other code means that zabsim did not finish.
    - |
      export PATH="$PWD/zabsim-command/bin:$PATH"
      code=0
      zabsim campaign coordination/*.toml --seeds "${CI_PIPELINE_IID}000000000.." --for "$FOR" \
        --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --no-shrink --out "shards/$CI_NODE_INDEX" || code=$?
      case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
      test -s "shards/$CI_NODE_INDEX/summary.json"
  artifacts:
    when: always
    paths: [shards]
    # The hosts' files and Python's caches can contain secrets.
    exclude: ["shards/**/hosts/**", "shards/**/bytecode.bin"]

zabsim-merge:
  extends: .zabsim
  # Unlike `deploy`, this stage exists even if you list your own.
  stage: .post
  dependencies: [zabsim-build, zabsim-shard]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
      when: always
  script:
    # Fails on a failure that the previous campaign did not have. Also fails if a shard is missing
    # or unfinished, and then keeps the previous baseline.
    - |
      export PATH="$PWD/zabsim-command/bin:$PATH"
      code=0
      mkdir -p last
      # The baseline is the latest earlier campaign, so a retry never compares with itself.
      before=$(ls last | sort -n | awk -v now="$CI_PIPELINE_IID" '$1 + 0 < now + 0' | tail -n 1)
      if test -n "$before"; then set -- --after "last/$before" --allow-known; else set --; fi
      zabsim merge shards/* --require-complete "$@" --out night || code=$?
      case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
      cp night/summary.json "last/$CI_PIPELINE_IID.json"
      ls last | sort -rn | tail -n +31 | (cd last && xargs rm -f)
      exit "$code"
  cache:
    key: zabsim-night
    paths: [last]
    when: always
  artifacts:
    when: always
    paths: [night]
    reports:
      junit: night/junit.xml
