# The behaviors of test_front_ends.py, for the command and Cargo.
coin=$(($(od -An -N1 -tu1 /dev/urandom) % 2))
case $1$coin in
    Skips? | MaySkip1) echo 'zabsim: skip no GPU' >&2; exit 77 ;;
    Fails? | Accepts?) exit $((3 + coin)) ;;
    Remarks?) printf 'zabsim: %s\n' 'created claim lock' 'created claim entered' 'claim entered' \
        'stored KeyError' "warning: a host's warning" ;;
    MayStart1) printf 'zabsim: test %s\n' started returned ;;
esac
