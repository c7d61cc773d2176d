"""Applies seeded file operations to each tree in a directory, and prints the results.

Usage: file_operations.py DIRECTORY FEATURE

A tree's name is its seed. No path can leave its tree, because `..` only follows a name and never
occurs in a link.
"""

import errno
import os
import random
import stat
import sys

directory, feature = sys.argv[1:]


def describe(status):
    sizes = () if stat.S_ISDIR(status.st_mode) else (status.st_size, status.st_nlink)
    return stat.filemode(status.st_mode), *sizes


def write(path, flags, dir_fd=None):
    with open(os.open(path, os.O_WRONLY | flags, 0o644, dir_fd=dir_fd), "w") as file:
        file.write("new")


def read(path):
    with open(path) as file:
        return file.read()


def listing(path):
    entries = os.scandir(path)
    return sorted((it.name, it.is_symlink(), it.is_dir(follow_symlinks=False)) for it in entries)


def hold(path):
    held.append(os.open(path, os.O_RDONLY))


def sample_path():
    names = random.choices("ddel", k=random.choice([0, 0, 1, 1, 2])) + [random.choice("defglmn")]
    if feature == "parents" and random.random() < 0.4:
        names.insert(random.randint(1, len(names)), random.choice(["..", "."]))
    return "/".join(names) + "/" * (feature == "slashes" and random.random() < 0.4)


# Each operation is an expression, so that a difference prints the call that caused it.
OPERATIONS = [
    "write({a}, os.O_CREAT | os.O_EXCL)",
    "write({a}, os.O_CREAT | os.O_APPEND)",
    "write({a}, os.O_TRUNC)",
    "os.truncate({a}, 2)",
    "os.rename({a}, {b})",
    "os.rename({a}, {b})",
    "os.link({a}, {b}, follow_symlinks=False)",
    "os.symlink('d', {a})",
    "os.symlink('e/f', {a})",
    "os.unlink({a})",
    "os.mkdir({a})",
    "os.rmdir({a})",
    "os.chmod({a}, 0o750)",
    "os.readlink({a})",
    "describe(os.stat({a}))",
    "describe(os.lstat({a}))",
    "read({a})",
    "listing({a})",
] + {
    "descriptors": ["hold({a})", "os.pread({fd}, 99, 0)", "os.read({fd}, 1)"] * 3,
    "metadata": ["hold({a})", "describe(os.fstat({fd}))", "os.fchmod({fd}, 0o711)"] * 3,
    "at": ["hold({a})"] * 4 + [
        "listing({fd})",
        "write({a}, os.O_CREAT, {fd})",
        "os.mkdir({a}, dir_fd={fd})",
        "os.unlink({a}, dir_fd={fd})",
        "os.rename({a}, {b}, src_dir_fd={fd})",
        "describe(os.stat({a}, dir_fd={fd}))",
    ],
}.get(feature, [])


def dump(path):
    for name, is_link, is_directory in listing(path):
        name = f"{path}/{name}"
        contents = list(dump(name)) if is_directory else (os.readlink if is_link else read)(name)
        yield name, describe(os.lstat(name)), contents


os.umask(0o022)
for seed in sorted(os.listdir(directory)):
    os.chdir(f"{directory}/{seed}")
    random.seed(seed)
    held = [os.open(name, os.O_RDONLY) for name in "df"]
    for _ in range(60):
        call = random.choice(OPERATIONS).format(
            a=repr(sample_path()), b=repr(sample_path()), fd=f"held[{random.randrange(len(held))}]"
        )
        try:
            print(seed, call, eval(call))
        except OSError as error:
            print(seed, call, errno.errorcode[error.errno])
    for entry in dump("."):
        print(seed, str(entry)[:900])
    for descriptor in held:
        os.close(descriptor)
