"""Code that the task scripts share. A script adds tests/xtask/scripts to `sys.path` to use it."""
