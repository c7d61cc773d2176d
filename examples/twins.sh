# Functions for scripts that run a correct example and its flawed twin.

fail() {
    echo "error: $1" >&2
    exit 1
}

build_zabsim() {
    [[ -z ${ZABSIM:-} ]] || return 0
    cargo build --quiet --release -p zabsim-scenarios
    ZABSIM=${CARGO_TARGET_DIR:-target}/release/zabsim
}

# Prints the verdict and the trace hash of two seeds.
results() {
    { "$ZABSIM" run "$1" --seeds 1..2 --json || true; } | jq -er '"\(.verdict) \(.trace_hash)"'
}

# Runs two seeds of a scenario twice. They must reproduce, and pass unless the scenario is flawed.
check_reproduces() {
    local first
    first=$(results "$1")
    [[ $first == "$(results "$1")" ]] || fail "$1 does not reproduce"
    [[ $1 == *-flawed.toml || $first == pass*pass* ]] || fail "$1 fails: $first"
    echo "$1: two seeds reproduce"
}

# Requires that a seed of the scenario $1 fails with a report that matches the regular expression
# $2. Tries $3 seeds, or 100. Further arguments are options of `zabsim run`.
find_bug() {
    local seed report seeds=${3:-100}
    for ((seed = 1; seed <= seeds; seed++)); do
        if ! report=$("$ZABSIM" run "$1" --seed "$seed" "${@:4}") && [[ $report =~ $2 ]]; then
            echo "$1: seed $seed shows \"${BASH_REMATCH[0]}\""
            return
        fi
    done
    fail "$1: none of $seeds seeds shows \"$2\""
}
