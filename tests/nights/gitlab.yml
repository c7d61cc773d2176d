# Runs the scenarios in `coordination/` as a nightly campaign in four shards. Include this file from
# .gitlab-ci.yml, add a pipeline schedule, and set ZABSIM to zabsim's git URL.
variables:
  ZABSIM: https://example.org/zabsim.git
  # Hosted runners stop a job after 3 hours, which includes building zabsim.
  FOR: 150m

shard:
  image: rust
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  parallel: 4
  timeout: 3h
  script:
    - cargo install --locked --profile night --git "$ZABSIM" zabsim-scenarios
    # Each campaign uses a new range of seeds. The listed exit codes are verdicts, which the merge
    # job reports. Any other code means that zabsim did not finish.
    - |
      code=0
      zabsim campaign coordination/*.toml --seeds "${CI_PIPELINE_IID}000000000.." --for "$FOR" \
        --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --no-shrink --out "shards/$CI_NODE_INDEX" || code=$?
      case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
      test -s "shards/$CI_NODE_INDEX/summary.json"
  artifacts:
    when: always
    paths: [shards]
    # The hosts' files can contain secrets.
    exclude: ["shards/**/hosts/**"]

merge:
  image: rust
  stage: deploy
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
      when: always
  script:
    - cargo install --locked --git "$ZABSIM" zabsim-scenarios
    # Fails on a failure that the previous campaign did not have. Also fails if a shard is missing
    # or unfinished, and then keeps the previous baseline.
    - |
      code=0
      if test -d last; then set -- --after last --allow-known; else set --; fi
      zabsim merge shards/* --require-complete "$@" --out night || code=$?
      case "$code" in 0|1|3|4|5|6) ;; *) exit "$code" ;; esac
      mkdir -p last
      cp night/summary.json last/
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
