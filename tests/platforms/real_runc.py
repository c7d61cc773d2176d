"""Runs the container cases under runc. Needs root, runc, unshare and overlayfs.

The configuration follows Docker 28.5's oci/defaults.go and daemon/oci_linux.go, without its seccomp
profile, masked paths and cgroup limits. The network namespace has only loopback. No Docker engine
runs, so this module also does the engine's part: it fills volumes, and creates the working
directory, /.dockerenv and the files in /etc.
"""

import json
import os
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import container_cases
from container_cases import Service

CAPABILITIES = """CHOWN DAC_OVERRIDE FSETID FOWNER MKNOD NET_RAW SETGID SETUID SETFCAP SETPCAP
    NET_BIND_SERVICE SYS_CHROOT KILL AUDIT_WRITE""".split()
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
RESTRICTED = "nosuid,noexec,nodev"

Mount = dict[str, Any]


def mount(target: str, kind: str, options: str, source: Path | str = "") -> Mount:
    source = str(source or kind)
    return {"destination": target, "type": kind, "source": source, "options": options.split(",")}


def system_mounts(shm_size: str) -> list[Mount]:
    return [
        mount("/proc", "proc", RESTRICTED),
        mount("/dev", "tmpfs", "nosuid,strictatime,mode=755,size=65536k"),
        mount("/dev/pts", "devpts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,gid=5"),
        mount("/sys", "sysfs", f"{RESTRICTED},ro"),
        mount("/dev/mqueue", "mqueue", RESTRICTED),
        mount("/dev/shm", "tmpfs", f"{RESTRICTED},mode=1777,size={shm_size}", "shm"),
    ]


def generated_files(bundle: Path, hostname: str, is_read_only: bool) -> list[Mount]:
    """Create the files that the engine adds to every container, and return their mounts."""
    (bundle / "image/.dockerenv").touch()
    (bundle / "image/etc/mtab").symlink_to("/proc/mounts")
    texts = {
        "hostname": f"{hostname}\n",
        "hosts": f"127.0.0.1\tlocalhost {hostname}\n",
        "resolv.conf": "nameserver 127.0.0.11\noptions ndots:0\n",
    }
    for name, text in texts.items():
        (bundle / name).write_text(text)
    options = "rbind,ro" if is_read_only else "rbind"
    return [mount(f"/etc/{name}", "bind", options, bundle / name) for name in texts]


def volume_mount(bundle: Path, volume: str | dict[str, Any]) -> Mount:
    """Create the source of an entry of Compose's `volumes`, and return its mount."""
    if isinstance(volume, str) and ":" in volume:
        bound, target, *options = volume.split(":")
        return mount(target, "bind", ",".join(["rbind", *options]), bundle / bound)
    keys: dict[str, Any] = {"target": volume} if isinstance(volume, str) else volume
    source = bundle / keys["target"].replace("/", "-")
    original = bundle / f"image{keys['target']}"
    if original.exists() and not keys.get("volume", {}).get("nocopy"):
        subprocess.run(["cp", "-a", original, source], check=True)
    else:
        source.mkdir()
    return mount(keys["target"], "bind", "rbind", source)


def configuration(bundle: Path, name: str, service: Service) -> dict[str, Any]:
    keys, (user, groups) = service.keys, service.ids
    is_read_only = keys.get("read_only", False)
    mounts = system_mounts(keys.get("shm_size", "64m"))
    mounts += generated_files(bundle, name, is_read_only)
    mounts += [volume_mount(bundle, volume) for volume in keys.get("volumes", [])]
    for entry in keys.get("tmpfs", []):
        target, *options = entry.split(":")
        mounts.append(mount(target, "tmpfs", ",".join([RESTRICTED, *options])))
    directory = keys.get("working_dir", "/")
    (bundle / f"image{directory}").mkdir(parents=True, exist_ok=True)
    capabilities = [f"CAP_{capability}" for capability in CAPABILITIES]
    return {
        "ociVersion": "1.0.2",
        "hostname": name,
        "root": {"path": "root", "readonly": is_read_only},
        "mounts": mounts,
        "process": {
            "args": container_cases.command(name),
            "cwd": directory,
            "env": [f"PATH={PATH}", f"HOSTNAME={name}"],
            "user": {"uid": user, "gid": groups[0], "additionalGids": groups},
            "capabilities": dict.fromkeys(("bounding", "permitted", "effective"), capabilities),
        },
        "linux": {
            "namespaces": [{"type": kind} for kind in ("mount", "network", "uts", "pid", "ipc")],
            "readonlyPaths": ["/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus"],
        },
    }


def run(bundle: Path, image: Path, name: str, service: Service) -> list[str]:
    """Run one service of the single-layer archive `image`, and return its output lines."""
    for directory in ("image", "upper", "work", "root"):
        (bundle / directory).mkdir(parents=True)
    with tarfile.open(image) as archive:
        archive.extract("layer.tar", bundle, filter="data")
    subprocess.check_call(["tar", "--numeric-owner", "-xpf", "layer.tar", "-Cimage"], cwd=bundle)
    for path, text in container_cases.BOUND.items():
        (bundle / path).parent.mkdir(exist_ok=True)
        (bundle / path).write_text(text)
    (bundle / "config.json").write_text(json.dumps(configuration(bundle, name, service)))
    # The overlay is mounted in a namespace of its own, so it disappears with the container.
    script = (
        "mount -t overlay -o lowerdir=image,upperdir=upper,workdir=work overlay root\n"
        f"exec runc --root state run zabsim-{os.getpid()}-{name}"
    )
    output = subprocess.check_output(
        ["unshare", "--mount", "sh", "-ec", script],
        cwd=bundle, stdin=subprocess.DEVNULL, text=True, timeout=120,
    )
    return output.splitlines()


def observe(directory: Path, image: Path) -> dict[str, str]:
    found: dict[str, str] = {}
    for name, service in container_cases.SERVICES.items():
        found |= container_cases.parse(name, run(directory / name, image, name, service))
    return found
