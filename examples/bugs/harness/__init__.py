"""The modules of examples/bugs/check."""
