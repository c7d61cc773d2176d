#!/usr/bin/env bash
# Install and run the gallery of real systems that examples/README.md lists.
#
# Usage: [SEEDS=2] [ZABSIM=PATH] bash examples/gallery.sh [NAME...]
#
# Each entry must pass SEEDS seeds, three times each with the same trace hash. Its misconfigured
# twin must violate the property within ten seeds. Without names, all entries run. Without ZABSIM,
# cargo builds zabsim first.
set -euo pipefail
[[ -z ${ZABSIM:-} ]] || ZABSIM=$(realpath "$(command -v "$ZABSIM" || echo "$ZABSIM")")
cd "$(dirname "$0")/.."
source examples/twins.sh

# Each row has a name, a scenario in examples/NAME, and a regular expression for the twin's report.
ENTRIES=(
    "patroni synchronous lost [0-9]+ acknowledged commits"
    "bookkeeper bookkeeper items:writer"
    "beam beam element [0-9]+ was counted [2-9] times"
)
NAMES=("${ENTRIES[@]%% *}")

# Programs inherit these variables, so use the same ones as examples/reproduce.
run_seed() {
    env -i PATH=/usr/local/bin:/usr/bin:/bin TMPDIR="${TMPDIR:-/tmp}" "$ZABSIM" run "$1" --seed "$2"
}

find_violation() {
    local seed report
    for seed in {1..10}; do
        if ! report=$(run_seed "$1" "$seed") && [[ $report =~ $2 ]]; then
            echo "$1, seed $seed: ${BASH_REMATCH[0]}"
            return
        fi
    done
    echo "error: none of ten seeds of $1 fails with \"$2\"" >&2
    return 1
}

check_entry() {
    local entry name scenario symptom
    for entry in "${ENTRIES[@]}"; do
        read -r name scenario symptom <<<"$entry"
        [[ $name != "$1" ]] || break
    done
    examples/install "$name" &&
        examples/reproduce --seeds "${SEEDS:-2}" "examples/$name/$scenario.toml" &&
        find_violation "examples/$name/$scenario-flawed.toml" "$symptom"
}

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
