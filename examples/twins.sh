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

# Requires that one of 100 seeds of the scenario $1 fails with the text $2 in its report.
find_bug() {
    local seed report
    for seed in {1..100}; do
        if ! report=$("$ZABSIM" run "$1" --seed "$seed") && [[ $report == *"$2"* ]]; then
            echo "$1: seed $seed shows \"$2\""
            return
        fi
    done
    fail "$1: none of 100 seeds shows \"$2\""
}
