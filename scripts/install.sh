#!/bin/sh
# Create .venv from constraints.txt, with an editable install of passby and the development tools.
#
# Called by make when .venv is missing or outdated. Needs Python 3.11 to 3.14 and a package index,
# but no compiler. Debian packages the venv module separately: if it is missing, the script installs
# it when running as root, and otherwise prints the command that does.
# PYTHON=... selects the interpreter.
set -eu
cd "$(dirname "$0")/.."
root=$(pwd -P)
venv=.venv

say() { printf 'install: %s\n' "$*"; }
die() { printf 'install: %s\n' "$*" >&2; exit 1; }

# --- the interpreter -------------------------------------------------------------------
# Run each candidate: a version manager's shim can exist for a Python that is not installed.
fits() { "$1" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1; }
has_venv() { "$1" -c 'import ensurepip, venv' >/dev/null 2>&1; }
# The pinned packages may have no wheels for a newer Python.
is_tested() { "$1" -c 'import sys; sys.exit(sys.version_info >= (3, 15))' >/dev/null 2>&1; }
identity() { "$1" -c 'import sys; print(sys.base_prefix, sys.version.split()[0])' 2>/dev/null; }

made_here=no
if [ "$(cat $venv/.made-in 2>/dev/null)" = "$root" ] && fits $venv/bin/python; then
    made_here=yes
fi

python=
if [ -n "${PYTHON:-}" ]; then
    fits "$PYTHON" || die "PYTHON=$PYTHON is not Python 3.11 or newer"
    python=$PYTHON
    [ "$(identity "$python")" = "$(identity $venv/bin/python)" ] || made_here=no
elif [ $made_here = yes ]; then
    python=$venv/bin/python
else
    # The system's Python is first, because distributions build it with profile-guided optimisation
    # and version managers do not. passby takes up to 50% longer on an unoptimised build.
    for candidate in /usr/bin/python3 python3.13 python3.12 python3.11 python3.14 python3; do
        fits $candidate || continue
        if is_tested $candidate && has_venv $candidate; then
            python=$candidate
            break
        fi
        python=${python:-$candidate}
    done
    [ -n "$python" ] || die "passby needs Python 3.11 to 3.14, but none was found." \
        "Install it, or give its path: make install PYTHON=/path/to/python3.13"
fi
version=$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])')
is_tested "$python" || say "Python $version is untested, and some packages may have no wheel for it"

if ! has_venv "$python"; then
    prefix=$("$python" -c 'import sys; print(sys.base_prefix)')
    if [ "$prefix" != /usr ] || ! command -v apt-get >/dev/null; then
        die "$python has no venv module. Choose another Python: make install PYTHON=..."
    elif [ "$(id -u)" != 0 ]; then
        die "Python's venv module is missing. Run this command, then try again:" \
            "sudo apt-get update && sudo apt-get install -y python$version-venv"
    fi
    sh scripts/test-deps.sh --install "python$version-venv"
fi

# --- .venv -----------------------------------------------------------------------------
# Git for Windows and some archive tools write symlinks as text files.
for part in protocol ledger geo node; do
    [ -d src/passby/$part ] || ln -sf ../../$part src/passby/$part
done
rm -f $venv/.installed
if [ $made_here = no ]; then
    say "creating $venv with $("$python" --version) ($python)"
    "$python" -m venv --clear $venv
fi
say "installing the Python packages pinned in constraints.txt (about a minute the first time)"
PIP_COMPILE=0 $venv/bin/python scripts/dependencies.py build runtime optional dev roads --passby editable

# These outdated stubs shadow the types that trio and outcome ship. See pyproject.toml.
rm -rf $venv/lib/python*/site-packages/trio-stubs $venv/lib/python*/site-packages/outcome-stubs

# Compiling takes half the time of the first start, and of every start if bytecode is not cached.
# Most library code is never used, so only the part that a node imports is compiled, by importing it.
$venv/bin/python -m compileall -q -j 0 protocol ledger geo node
PYTHONDONTWRITEBYTECODE='' $venv/bin/python -c 'import passby.node.daemon.main' ||
    die "passby was installed but cannot be imported (see above)"
printf '%s\n' "$root" >$venv/.made-in
printf '%s\n' "${PYTHON:-}" >$venv/.made-with
touch $venv/.installed
say "done: $venv, Python $("$venv/bin/python" -c 'import platform; print(platform.python_version())')"
say "to get started, run: $venv/bin/passby start"
