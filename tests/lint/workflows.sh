#!/bin/sh
# workflows.sh - actionlint over all of GitHub's workflows. Debian has no package of it, so this check
# runs only where it is installed, for example from conda-forge.
command -v actionlint >/dev/null || exit 0
actionlint .github/workflows/*
