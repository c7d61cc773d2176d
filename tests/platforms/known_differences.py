"""The observations in which zabsim differs from the real implementations, grouped by reason.

Remove an entry when zabsim is fixed. The real results are in ./recorded.
"""

EXPANSION = {
    "The kubelet corrupts a multi-byte character after a `$`, and zabsim keeps it.": [
        "env: dollar before non-ASCII",
        "command: dollar before non-ASCII",
        "args: dollar before non-ASCII",
        "probe: dollar before non-ASCII",
    ],
}

PROBES = {
    "The kubelet parses a path as a URL, and escapes more characters.": [
        "path with two slashes: requests",
        "path with a bad escape: requests",
        "path with braces: requests",
    ],
    "zabsim keeps the case of a header's name.": [
        "replaced defaults: last headers",
        "lowercase header: last headers",
    ],
    "A probe's own Connection header replaces `close`. The kubelet sends both.": [
        "Connection header: last headers",
    ],
    "zabsim repeats the first request's headers after a redirect.": [
        "redirect 302: Referer",
        "redirect to another port: last headers",
        "redirect to a URL with custom headers: last headers",
    ],
    "zabsim does not validate the escapes in a Location.": [
        "redirect with a bad escape: requests",
    ],
    "zabsim does not follow a redirect to HTTPS.": [
        "redirect to HTTPS on a closed port: result",
    ],
}

CONTAINER = {
    "Every tmpfs is 0:0 1777. runc takes the mode from the options or the covered directory.": [
        "root: owner of /cache",
        "root: owner of /run",
        "root: owner of /small",
        "user: create a file in /cache",
        "user: create a file in /run",
    ],
    "A tmpfs has no size limit, and reports the size of the disk.": [
        "root: size of /dev/shm",
        "root: size of /small",
        "root: overfill a tmpfs",
        "workdir: size of /dev/shm",
    ],
    "A tmpfs is not mounted with noexec.": [
        "root: flags of a tmpfs",
        "root: run a script in /scratch",
        "root: run a script in /dev/shm",
    ],
    "A change of the times does not need the file's owner.": [
        "user: touch another user's file",
    ],
    "Execute and search permissions are not checked against the container's user.": [
        "user: read below a private directory",
        "user: enter a private directory",
        "user: run another user's script",
        "user: another user's script is executable",
    ],
    "The sticky bit is not enforced.": [
        "user: remove another user's file in a sticky directory",
    ],
    "A nocopy volume is exempt from permissions, as a bind is.": [
        "user: create a file in /uncopied",
    ],
    "Setuid bits are dropped from an image, and chown does not clear them.": [
        "root: owner of /srv/setuid",
        "root: chown clears setuid",
    ],
    "Root may raise its priority, although Docker does not grant CAP_SYS_NICE.": [
        "root: raise the priority",
    ],
    "The mount table has only /, /proc and the container's own mounts, and / is ext4.": [
        "root: /sys is in /proc/mounts",
        "root: /dev is in /proc/mounts",
        "root: /etc/hosts is in /proc/mounts",
        "root: type of /",
    ],
    "Each volume has its own device. Docker's local volumes share a file system.": [
        "root: volumes share a device",
    ],
    "/proc has the device number of /.": [
        "root: find skips /proc",
    ],
    "/proc/PID/status has no CapEff line.": [
        "root: effective capabilities",
        "user: effective capabilities",
        "numeric: effective capabilities",
        "grouped: effective capabilities",
    ],
    "zabsim generates only some files of /proc and /sys.": [
        "root: /proc/self/oom_score_adj is readable",
        "root: /proc/self/uid_map is readable",
        "root: /proc/net/route is readable",
        "root: /proc/net/dev is readable",
        "root: /sys/class/net/lo/mtu is readable",
    ],
    "/dev is a fixed list without tty, and its links resolve directly to the descriptors.": [
        "root: /dev/tty is a device",
        "root: target of /dev/stdout",
        "root: target of /dev/fd",
        "root: entries of /dev",
        "root: create a file in /dev",
    ],
    "The generated files in /etc are not listed, and a refused change has another errno.": [
        "root: entries of /etc",
        "root: remove /etc/resolv.conf",
        "read-only: append to /etc/hosts",
    ],
    "zabsim does not add the files of Docker's init layer.": [
        "root: /etc/mtab",
        "root: /.dockerenv",
    ],
    "zabsim adds variables that configure runtimes and SDKs for the simulation.": [
        "root: environment of process 1",
    ],
}
