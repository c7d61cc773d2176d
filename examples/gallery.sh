#!/usr/bin/env bash
# Install and run the gallery of real systems that examples/README.md lists.
#
# Usage: [SEEDS=2] [ZABSIM=PATH] cargo xtask gallery [NAME...]
#
# Each entry must pass SEEDS seeds, three times each with the same trace hash. Its misconfigured
# twin must violate the property within 22 seeds. Some entries must also pass one seed on real
# ZooKeeper servers, which needs Debian's libzookeeper-java. Without names, all entries run. Without
# ZABSIM, cargo builds zabsim first.
set -euo pipefail
[[ -z ${ZABSIM:-} ]] || ZABSIM=$(realpath "$(command -v "$ZABSIM" || echo "$ZABSIM")")
cd "$(dirname "$0")/.."
source examples/twins.sh

# Each row has a name, a scenario in examples/NAME, and a regular expression for the twin's report.
ENTRIES=(
    "patroni synchronous lost [0-9]+ acknowledged commits"
    "bookkeeper bookkeeper items:writer"
    "beam beam element [0-9]+ was counted [2-9] times"
    "superset superset Violation  view:dashboard"
    "airflow airflow took effect [2-9] times"
    "solr solr lost [0-9]+ acknowledged documents"
    "spark spark Violation  one-holder"
    "operator operator term [0-9]+ overwrote the plan"
    "kafka kafka lost [1-9][0-9]* acknowledged records"
)
NAMES=("${ENTRIES[@]%% *}")
ON_REAL_SERVERS=(patroni bookkeeper solr spark)

# Runs the scenario $1. Solr itself sometimes shows the symptom $2, and must then pass the next two
# seeds.
check_real_servers() {
    local report seeds=1..1 run=("$ZABSIM" run "$1" --zookeeper /usr/share/java)
    if ! report=$("${run[@]}" --seed 1); then
        [[ $1 == */solr.toml && $report =~ $2 ]] ||
            fail "$1 fails on real ZooKeeper servers:"$'\n'"$report"
        echo "warning: $1: seed 1 on real ZooKeeper servers shows \"${BASH_REMATCH[0]}\"" >&2
        seeds=2..3
        "${run[@]}" --seeds $seeds || fail "$1 fails repeatedly on real ZooKeeper servers"
    fi
    echo "$1: seeds $seeds pass on real ZooKeeper servers"
}

# Runs in a subshell, so that the other entries still run after a failure.
check_entry() (
    for entry in "${ENTRIES[@]}"; do
        read -r name scenario symptom <<<"$entry"
        [[ $name != "$1" ]] || break
    done
    scenario=examples/$name/$scenario
    examples/install "$name" || exit
    examples/reproduce --seeds "${SEEDS:-2}" "$scenario.toml" || exit
    # Programs inherit these variables, so use the same values as examples/reproduce.
    PATH=/usr/local/bin:/usr/bin:/bin
    unset JAVA_HOME VIRTUAL_ENV CONDA_PREFIX
    find_bug "$scenario-flawed.toml" "$symptom" 22 --warm-up
    [[ " ${ON_REAL_SERVERS[*]} " != *" $name "* ]] ||
        check_real_servers "$scenario.toml" "$symptom"
)

(($#)) || set -- "${NAMES[@]}"
for name; do
    if [[ $name == *" "* || " ${NAMES[*]} " != *" $name "* ]]; then
        printf 'error: unknown entry "%s"\nhint: pass any of: %s\n' "$name" "${NAMES[*]}" >&2
        exit 2
    fi
done
build_zabsim
export ZABSIM
failed=()
for name; do
    check_entry "$name" || failed+=("$name")
done
((${#failed[@]} == 0)) || fail "these entries failed: ${failed[*]}"
