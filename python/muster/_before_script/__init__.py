"""What Muster does in a rank before its script runs: it sets the hooks on imports, follows files, and adds the arguments of a resume.

The package `muster` imports PyTorch, so it must not be loaded then. `preload/sitecustomize.py` imports these modules from this folder as
top-level modules, whose prefix keeps them apart from the script's, and then hides them. They import only the standard library and each
other. The rest of Muster imports them as a package, so a rank may have two copies of one.
"""
