"""Compose services, and the shell commands that observe each one from the inside.

A command's result is its output and its exit status. It must not depend on the machine's kernel,
file system or limits, or on a network, which runc does not create. A service's commands run in
order and share its files.
"""

import shlex
from dataclasses import dataclass
from typing import Any


@dataclass
class Service:
    """`keys` are Compose's. `ids` are the user and the groups that Docker derives from them."""

    keys: dict[str, Any]
    ids: tuple[int, list[int]]
    commands: dict[str, str]

    def script(self) -> str:
        lines = (f"observe {shlex.join(pair)}\n" for pair in self.commands.items())
        return FUNCTIONS + "".join(lines)


# The machine's programs that the image needs. Debian's BusyBox lacks mountpoint, its test does not
# call access(2), and its df confuses the mounts of one device.
PROGRAMS = ["/usr/bin/df", "/usr/bin/mountpoint", "/usr/bin/test"]

FUNCTIONS = r"""
observe() {
    result=$(eval "$2" 2>&1) || result="$result [status $?]"
    set -f; echo "$1 =>" $result; set +f
}
owner() { stat -c '%u:%g %a' "$@"; }
holds() { if /usr/bin/test "$@"; then echo yes; else echo no; fi; }
mount_field() { awk -v path="$1" '$2 == path { print $'$2' }' /proc/mounts; }
mount_flags() { mount_field $1 4 | tr , '\n' | grep -xE "$2"; }
status_field() { sed -n "s/^$1://p" /proc/self/status; }
# mv copies a file if rename fails with EXDEV, which separates it from its second link.
moves() {
    touch $1/moved && ln $1/moved $1/twin && mv $1/moved $2/arrived || return
    if [ $1/twin -ef $2/arrived ]; then echo renamed; else echo copied; fi
    rm $1/twin $2/arrived
}
runs() { printf '#!/bin/sh\necho ran\n' >$1/run; chmod +x $1/run; env $1/run; }
"""

# The image's additions to the tests' BusyBox image, as path: (contents, mode, user, group).
# Contents of None make a directory.
FILES: dict[str, tuple[str | None, int, int, int]] = {
    "private": (None, 0o700, 0, 0),
    "private/open": ("open\n", 0o644, 0, 0),
    "run": (None, 0o755, 0, 0),
    "cache": (None, 0o750, 70, 71),
    "cache/old": ("old\n", 0o644, 70, 71),
    "empty": (None, 0o770, 70, 50),
    "uncopied": (None, 0o770, 70, 50),
    "uncopied/old": ("old\n", 0o644, 70, 71),
    "team": (None, 0o2775, 0, 50),
    "sticky": (None, 0o1777, 0, 0),
    "sticky/roots": ("root\n", 0o666, 0, 0),
    "srv": (None, 0o755, 0, 0),
    "srv/secret": ("secret\n", 0o600, 0, 0),
    "srv/staff": ("staff\n", 0o640, 0, 50),
    "srv/public": ("public\n", 0o644, 0, 0),
    "srv/roots-tool": ("#!/bin/sh\necho ran\n", 0o744, 0, 0),
    "srv/setuid": ("#!/bin/sh\n", 0o4755, 0, 0),
}

# The files of the project that the services bind.
BOUND = {"conf/a": "bound\n", "single": "single\n"}

VOLUMES = [
    "/data",
    "/fresh",
    "/deep/er/volume",
    "/empty",
    {"type": "volume", "target": "/uncopied", "volume": {"nocopy": True}},
    "./conf:/conf:ro",
    "./single:/etc/single",
]
MOUNTS = {
    "volumes": VOLUMES,
    "tmpfs": ["/scratch", "/cache", "/run", "/small:size=1m,mode=700,uid=70,gid=71,exec"],
}


def each(name: str, command: str, paths: str) -> dict[str, str]:
    return {name.format(path): command.replace("{}", path) for path in paths.split()}


IDENTITY = {
    "id": "id",
    "groups": "id -G",
    "name": "whoami",
    "HOME": "echo $HOME",
    "Groups in status": "status_field Groups",
    "effective capabilities": "status_field CapEff",
    "owner of a new file": "touch /tmp/mine; owner /tmp/mine",
}

MOUNT_TABLE = (
    each("{} is in /proc/mounts", "mount_field {} 2",
         "/ /proc /sys /dev /dev/shm /data /scratch /conf /etc/single /etc/hosts /tmp")
    | each("mountpoint {}", "mountpoint {}",
           "/ /proc /dev/shm /data /data/sub /scratch /conf /etc/single /tmp")
    | each("df {}", "/usr/bin/df -P {} | awk 'NR > 1 { print $6 }'", "/tmp /data /scratch /dev/shm")
    | each("type of {}", "mount_field {} 3", "/ /scratch /dev/shm")
    | each("statfs type of {}", "stat -f -c %T {}", "/proc /scratch /dev/shm")
    | each("size of {}", "df -Pk {} | awk 'NR > 1 { print $2 }'", "/dev/shm /small")
    | each("access mode of {}", "mount_flags {} 'r[ow]'", "/ /data /conf")
    | {
        "flags of a tmpfs": "mount_flags /scratch 'no(exec|suid|dev)'",
        "mountinfo has a volume": "awk '$5 == \"/data\" { print $5 }' /proc/self/mountinfo",
        "mountinfo has the device of stat": (
            "d=$(stat -c %d /scratch); grep ' /scratch ' /proc/self/mountinfo"
            " | grep -c \" $((d >> 8 & 4095)):$((d & 255 | d >> 12 & ~255)) \""
        ),
        "volumes share a device": "holds $(stat -c %d /data) = $(stat -c %d /fresh)",
        "a volume has its own device": "holds $(stat -c %d /) != $(stat -c %d /data)",
        "find skips a volume": "find / -xdev -maxdepth 3 -name b",
        "find skips /proc": "find / -xdev -maxdepth 2 -name cpuinfo",
        "a volume has free space": "holds $(df -Pk /data | awk 'NR > 1 { print $4 }') -gt 10000",
        "mount a tmpfs": "mkdir /tmp/point; mount -t tmpfs none /tmp/point",
    }
)

CROSSINGS = {
    f"{action} from {source} to {target}": command
    for source, target in [
        ("/data", "/data/sub"), ("/data", "/fresh"), ("/tmp", "/data"), ("/tmp", "/srv"),
        ("/scratch", "/tmp"), ("/scratch", "/run"), ("/dev/shm", "/tmp"),
    ]
    for action, command in [
        ("move", f"moves {source} {target}"),
        ("link", f"touch {source}/from; ln {source}/from {target}/to && rm {target}/to"),
    ]
}

NEW_MOUNTS = (
    each("owner of {}", "owner {}",
         "/ /tmp /data /data/a /fresh /deep/er /empty /uncopied /scratch /cache /run /small"
         " /dev/shm /team /srv/setuid")
    | each("entries of {}", "ls -A {}", "/data /fresh /uncopied /cache /dev/shm")
    | each("run a script in {}", "runs {}", "/tmp /data /scratch /small /dev/shm")
    | {
        "overfill a tmpfs": "dd if=/dev/zero of=/small/big bs=1M count=2 2>/dev/null",
        "remove a mount point": "rmdir /deep/er/volume",
        "rename a mount point": "mv /empty /renamed",
        "remove a bound file": "rm /etc/single",
        "edit a bound file with sed": "sed -i s/single/edited/ /etc/single 2>&1 | cut -d: -f3",
        "write to a read-only bind": "touch /conf/new",
        "chown in a read-only bind": "chown 70 /conf/a",
        "a read-only bind is writable": "holds -w /conf/a",
        "parent of a volume": "cd -P /deep/er/volume/..; pwd",
    }
)

ETC = each("owner of {}", "owner {}", "/etc/hosts /etc/hostname /etc/resolv.conf") | {
    "host name": "hostname; cat /etc/hostname /proc/sys/kernel/hostname; echo $HOSTNAME",
    "change the host name": "hostname other",
    "entries of /etc": "ls /etc | grep -E 'host|resolv'",
    "/etc/mtab": "grep -c ' /data ' /etc/mtab",
    "/.dockerenv": "holds -f /.dockerenv",
    "/etc/machine-id": "holds -e /etc/machine-id",
    "/etc/hosts is writable": "holds -w /etc/hosts",
    "append to /etc/hosts": "echo 127.0.0.1 extra >>/etc/hosts; grep extra /etc/hosts",
    "edit /etc/hosts with sed": "sed -i s/extra/other/ /etc/hosts 2>&1 | cut -d: -f3",
    "remove /etc/resolv.conf": "rm /etc/resolv.conf",
    "append to /etc/passwd": "echo new:x:80:80::/:/bin/sh >>/etc/passwd; id -u new",
}

PROCESSES = {
    "process ID": "echo $$ $PPID",
    "process 1": "cat /proc/1/comm; tr '\\0' ' ' </proc/1/cmdline; readlink /proc/1/exe",
    "session of process 1": "cut -d' ' -f4-7 /proc/1/stat",
    "environment of process 1": "tr '\\0' '\\n' </proc/1/environ | cut -d= -f1 | sort",
    "PATH": "echo $PATH",
    "working directory": "pwd",
    "umask": "umask",
    "signal to process 1": "kill -TERM 1; kill -KILL 1; echo alive",
    "parent of an orphan": (
        "sh -c 'sleep 5 >/dev/null 2>&1 & echo $! >/tmp/orphan'; read pid </tmp/orphan;"
        " grep PPid /proc/$pid/status; kill $pid"
    ),
    "ps lists process 1": "ps -o pid,user,args | awk '$1 == 1'",
    "a thread has a task directory": "holds -e /proc/1/task/1/task",
    "SIGTERM is ignored": "echo $((0x$(status_field SigIgn | tr -d '\\t') >> 14 & 1))",
    "stdin": "cat",
    "stdout is a pipe": "holds -p /proc/1/fd/1",
    "stdout is a terminal": "holds -t 1",
    "write to /dev/stdout": "echo out >/dev/stdout; echo err >/dev/stderr",
    "write to the log of process 1": ": >/proc/1/fd/1",
    "link a log to /dev/stdout": "ln -s /dev/stdout /tmp/log; echo linked >>/tmp/log",
    "lower the file limit": "ulimit -n 512; ulimit -n",
    "raise the priority": "renice -n -5 -p $$",
    "switch the user": "su app -c 'id; echo $HOME'",
    "chroot": "chroot / id -u",
    "/proc/sys is writable": "holds -w /proc/sys/net/core/somaxconn",
    "time zone": "date +%Z",
    "system": "uname -sm",
}

SYSTEM_FILES = (
    each("{} is a device", "holds -c {}", "/dev/null /dev/zero /dev/full /dev/urandom /dev/tty")
    | each("target of {}", "readlink {}", "/dev/stdout /dev/fd")
    | each("{} is readable", "head -c 1 {} >/dev/null",
           "/proc/cpuinfo /proc/meminfo /proc/loadavg /proc/uptime /proc/version /proc/stat"
           " /proc/filesystems /proc/1/cgroup /proc/self/limits /proc/self/oom_score_adj"
           " /proc/self/uid_map /proc/net/tcp /proc/net/route /proc/net/dev"
           " /proc/sys/kernel/random/uuid /proc/sys/vm/max_map_count"
           " /proc/sys/vm/overcommit_memory /proc/sys/net/core/somaxconn"
           " /sys/class/net/lo/mtu /sys/devices/system/cpu/online")
    | {
        "entries of /dev": "ls /dev",
        "entries of /": "ls / | grep -xE 'dev|proc|sys|fresh|scratch|conf'",
        "/proc/self is a link": "holds -L /proc/self",
        "read a descriptor by its path": "echo text | cat /dev/fd/0 /dev/stdin",
        "create a file in /dev": "ln -s /tmp/socket /dev/log",
        "open /dev/tty": "cat /dev/tty",
        "named pipe": "mkfifo /data/pipe; echo through >/data/pipe & cat /data/pipe",
        "loopback address": "ip -o -4 address show lo | awk '{ print $4 }'",
    }
)

MODES = {
    "file in a setgid directory": "touch /team/file; owner /team/file",
    "directory in a setgid directory": "mkdir /team/sub; owner /team/sub",
    "file in a new setgid directory": (
        "mkdir /data/g; chgrp 50 /data/g; chmod 2770 /data/g; touch /data/g/f;"
        " owner /data/g /data/g/f"
    ),
    "new sticky directory": "mkdir -m 1777 /data/t; owner /data/t",
    "run a file without the x bit": "echo : >/tmp/plain; env /tmp/plain",
    "write to an own read-only file": "touch /tmp/ro; chmod 444 /tmp/ro; echo x >>/tmp/ro",
    "give a file away": "touch /tmp/gift; chown 99:99 /tmp/gift; owner /tmp/gift",
    "read another user's file": "cat /srv/secret",
    "read below a private directory": "cat /private/open",
    "remove another user's file in a sticky directory": "rm /sticky/roots",
}

ONLY_ROOT = {
    "chown a volume": "chown -R 80:81 /data; owner /data /data/sub/b",
    "chown to a large ID": "chown 1000680000 /fresh; owner /fresh",
    "chown a link": "ln -s a /data/link; chown -h 5:6 /data/link; owner /data/link /data/a",
    "chown clears setuid": "touch /tmp/s; chmod 4755 /tmp/s; chown 70 /tmp/s; owner /tmp/s",
    "copy with the owner": "cp -a /srv/staff /fresh/; owner /fresh/staff",
}

ONLY_USER = (
    each("create a file in {}", "touch {}/created",
         "/ /etc /data /fresh /empty /uncopied /scratch /cache /run /small /dev/shm")
    | each("{} is writable", "holds -w {}", "/data /fresh /etc/passwd /etc/hosts")
    | {
        "read a group's file": "cat /srv/staff",
        "another user's file is readable": "holds -r /srv/secret",
        "list a private directory": "ls /private",
        "enter a private directory": "cd /private",
        "run another user's script": "env /srv/roots-tool",
        "chmod another user's file": "chmod 666 /srv/public",
        "chown another user's volume": "chown 70 /fresh",
        "touch another user's file": "touch /srv/secret",
        "chgrp to a foreign group": "chgrp 0 /tmp/mine",
        "mkdir -p of an existing directory": "mkdir -p /srv /deep/er",
        "chgrp to a supplementary group": "chgrp 50 /tmp/mine; owner /tmp/mine",
        "another user's script is executable": "holds -x /srv/roots-tool",
        "signal process 1": "kill -0 1",
        "raise the hard file limit": "ulimit -n 512; ulimit -Hn 1024",
        "switch to root": "start-stop-daemon -S -c root -n none -x /bin/id",
        "reopen stdout": ": >/proc/1/fd/1",
    }
)

READ_ONLY = (
    each("create a file in {}", "touch {}/created", "/ /tmp /data /scratch /run /dev/shm")
    | each("{} is writable", "holds -w {}", "/tmp /srv/public /data /etc/hosts")
    | {
        "access mode of /": "mount_flags / 'r[ow]'",
        "append": "echo x >>/srv/public",
        "append to /etc/hosts": "echo x >>/etc/hosts",
        "chmod": "chmod 600 /srv/public",
        "chown": "chown 70 /srv/public",
        "touch": "touch /srv/public",
        "remove": "rm -f /srv/public",
        "remove a missing file": "rm -f /srv/missing",
        "rename": "mv /srv/public /srv/other",
        "symbolic link": "ln -s public /srv/link",
        "named pipe": "mkfifo /srv/pipe",
        "mkdir": "mkdir /srv/new",
        "mkdir of an existing directory": "mkdir /srv",
        "mkdir -p in a volume": "mkdir -p /deep/er/volume/new",
        "write through a link in a volume": "ln -s /srv/public /data/link; echo x >>/data/link",
    }
)

SERVICES = {
    "root": Service(
        MOUNTS,
        (0, [0]),
        IDENTITY | MOUNT_TABLE | NEW_MOUNTS | CROSSINGS | ETC | PROCESSES | SYSTEM_FILES | MODES
        | ONLY_ROOT,
    ),
    "user": Service(MOUNTS | {"user": "app"}, (70, [71, 50]), IDENTITY | MODES | ONLY_USER),
    "numeric": Service({"user": "1234"}, (1234, [0]), IDENTITY),
    "grouped": Service({"user": "app:99", "group_add": ["7"]}, (70, [99, 7]), IDENTITY),
    "read-only": Service(MOUNTS | {"read_only": True}, (0, [0]), READ_ONLY),
    "workdir": Service(
        {"user": "app", "working_dir": "/new/place", "shm_size": "128m"},
        (70, [71, 50]),
        {
            "working directory": "pwd; owner .",
            "size of /dev/shm": "df -Pk /dev/shm | awk 'NR > 1 { print $2 }'",
        },
    ),
}


def command(name: str) -> list[str]:
    """Return the command of a service. The image must have its script at this path."""
    return ["sh", f"/observe/{name}"]


def parse(name: str, lines: list[str]) -> dict[str, str]:
    """Return the observations in a service's output."""
    pairs = (line.partition(" =>") for line in lines)
    return {f"{name}: {key}": result.strip() for key, _, result in pairs}
