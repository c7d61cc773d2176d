# The step runner of .ci/run and .ci/nightly.
#
# The caller defines a function `step_NAME` for each step, and lists the names in STAGES. Stages run
# in order. A stage is one name, or several separated by spaces, which then run concurrently. A step
# stops at its first failing command.

# RUSTFLAGS would silently replace the `--cfg madsim` of .cargo/config.toml.
unset RUSTFLAGS CARGO_ENCODED_RUSTFLAGS
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
logs=$target/steps/$(basename "$0")

# Like `cargo xtask`, but does not wait for the lock that Cargo holds while another step compiles.
xtask() { "$logs/xtask" "$@"; }

# Installs those of the given Debian packages that are missing, as root or with sudo.
apt_install() {
    dpkg --status "$@" >/dev/null 2>&1 && return
    local sudo=()
    (($(id -u) == 0)) || sudo=(sudo)
    "${sudo[@]}" apt-get update --quiet
    "${sudo[@]}" apt-get install --yes --quiet --no-install-recommends "$@"
}

# Ends the current step, and shows it in the summary as skipped for the reason $1.
skip() {
    echo "$1" >"$logs/$current_step.skipped"
    [[ -z ${GITHUB_ACTIONS:-} ]] || echo "::warning::skipped $current_step: $1"
    exit 0
}

# Runs a step, and writes its row of the summary to NAME.result in $logs.
run_step() {
    local name=$1 current_step=$1 TIMEFORMAT='%0R %0U %0S' code wall user system result=ok
    rm -f "$logs/$name.skipped"
    # Bash ignores `set -e` inside a condition, so the subshell must not be part of one.
    set +e
    { time { (set -e; "step_${name//-/_}") 2>&3 3>&-; }; } 3>&2 2>"$logs/$name.time"
    code=$?
    set -e
    [[ ! -e $logs/$name.skipped ]] || result="SKIPPED: $(<"$logs/$name.skipped")"
    ((code == 0)) || result="FAILED with exit code $code"
    read -r wall user system < <(tail -1 "$logs/$name.time")
    printf '%-18s %5d s wall %5d s CPU  %s\n' "$name" "$wall" $((user + system)) "$result" \
        >"$logs/$name.result"
    echo "<== $(<"$logs/$name.result")"
}

passed_or_skipped() { grep --quiet --no-messages -e ' ok$' -e ' SKIPPED: ' "$logs/$1.result"; }

# Runs the given steps concurrently, and prints each one's output when it ends.
run_concurrently() {
    # Steps also wait for downloads and timers, so one more than the number of CPUs keeps all busy.
    local name slots=$(($(nproc) + 1))
    for name; do
        while (($(jobs -pr | wc -l) >= slots)); do wait -n || true; done
        flock "$logs" echo "==> $name (output in $logs/$name.log)"
        (
            # Background jobs ignore these signals by default, but Ctrl-C and some tests need them.
            trap - INT QUIT
            run_step "$name" &>"$logs/$name.log"
            flock "$logs" cat <(echo "--- output of $name") "$logs/$name.log"
        ) &
    done
    wait
}

# Runs the named steps, or all of them, and prints their times. Continues after a failed step
# unless it is listed in PREREQUISITES. Exits with 1 if any step failed.
run_steps() {
    local all=(${STAGES[*]}) name
    if [[ ${1:-} == --list ]]; then
        printf '%s\n' "${all[@]}"
        exit
    fi
    (($#)) || set -- "${all[@]}"
    for name; do
        if [[ " ${all[*]} " != *" $name "* ]]; then
            echo "error: unknown step \"$name\"" >&2
            echo "hint: the steps are ${all[*]}" >&2
            exit 2
        fi
    done
    cargo build --quiet --package xtask --example xtask
    # Another invocation may be running its steps, so replace the copy atomically.
    install -D "$target/debug/examples/xtask" "$logs/xtask.$$"
    mv "$logs/xtask.$$" "$logs/xtask"

    local stage selected results=() failed=0 blocked=0
    for stage in "${STAGES[@]}"; do
        selected=()
        for name in $stage; do
            [[ " $* " == *" $name "* ]] || continue
            selected+=("$name")
            results+=("$logs/$name.result")
            echo "$name did not finish" >"$logs/$name.result"
        done
        if ((${#selected[@]} == 1)); then
            echo "==> ${selected[0]}"
            run_step "${selected[0]}"
        else
            run_concurrently "${selected[@]}"
        fi
        for name in "${selected[@]}"; do
            passed_or_skipped "$name" && continue
            failed=1
            [[ " ${PREREQUISITES[*]} " != *" $name "* ]] || blocked=1
        done
        ((blocked == 0)) || break
    done
    echo
    cat "${results[@]}"
    printf '%-18s %5d s wall %5d s CPU\n' total "$SECONDS" \
        "$(awk '{ cpu_s += $5 } END { print cpu_s }' "${results[@]}")"
    exit "$failed"
}
