#!/bin/sh
# Create .venv from constraints.txt, with an editable install of passby and the development tools.
#
# Called by make when .venv is missing or outdated. Needs Python 3.11 or newer and access to PyPI.
# Missing build dependencies (C compiler, headers, venv) are installed when running as root with
# apt-get. Otherwise the script prints the command that installs them.
# PYTHON=... selects the interpreter.
set -eu
cd "$(dirname "$0")/.."
root=$(pwd -P)
venv=.venv

say() { printf 'install: %s\n' "$*"; }
die() { printf 'install: %s\n' "$*" >&2; exit 1; }

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM

# --- the interpreter -------------------------------------------------------------------
# Run each candidate: a version manager's shim can exist for a Python that is not installed.
fits() { "$1" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1; }
is_whole() {
    "$1" -c 'import ensurepip, os, sys, sysconfig, venv
sys.exit(not os.path.exists(sysconfig.get_path("include") + "/Python.h"))' >/dev/null 2>&1
}
# The pinned packages may have no wheels for a newer Python, so those versions are tried last.
is_known() { "$1" -c 'import sys; sys.exit(sys.version_info >= (3, 14))' >/dev/null 2>&1; }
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
elif fits /usr/bin/python3 && is_known /usr/bin/python3 && is_whole /usr/bin/python3; then
    # Distributions build Python with profile-guided optimisation and version managers do not.
    # passby takes up to 50% longer on an unoptimised build.
    python=/usr/bin/python3
else
    for candidate in python3.13 python3.12 python3.11 python3; do
        if fits $candidate; then
            python=$candidate
            break
        fi
    done
    [ -n "$python" ] || die "passby needs Python 3.11 or newer, but none was found." \
        "Install it, or give its path: make install PYTHON=/path/to/python3.13"
fi
version=$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])')
# The system Python gets its headers from a system package. Other builds include their own.
if [ "$("$python" -c 'import sys; print(sys.base_prefix)')" = /usr ]; then
    of_system=yes
else
    of_system=no
fi

# --- build dependencies ----------------------------------------------------------------
# fastecdsa, which libp2p imports, has no wheel: pip compiles it against Python.h and gmp.h.
# Compiling a small probe first gives a clear message instead of a page of compiler errors.
CC=${CC:-$("$python" -c 'import sysconfig; print(sysconfig.get_config_var("CC") or "cc")')}
include=$("$python" -c 'import sysconfig; print(sysconfig.get_path("include"))')

compiles() { # arguments: C source, linker flags
    printf '%b\n' "$1" >"$scratch/probe.c"
    # Unquoted on purpose: these hold several words each.
    # shellcheck disable=SC2086
    $CC ${CPPFLAGS:-} ${CFLAGS:-} -fPIC -shared -I"$include" \
        "$scratch/probe.c" -o "$scratch/probe.so" ${LDFLAGS:-} $2 >/dev/null 2>&1
}

look_for_gaps() {
    lacks_compiler=no lacks_headers=no lacks_gmp=no lacks_venv=no
    if compiles '#include <stdio.h>\nint probe(void) { return puts("");  }' ''; then
        compiles '#include <Python.h>\nint probe(void) { return 0; }' '' || lacks_headers=yes
        compiles '#include <gmp.h>\nvoid probe(void) { mpz_t n; mpz_init(n); mpz_clear(n); }' \
            -lgmp || lacks_gmp=yes
    else
        # The headers cannot be probed without a compiler. Requesting an installed package is harmless.
        lacks_compiler=yes lacks_gmp=yes lacks_headers=$of_system
    fi
    "$python" -c 'import ensurepip, venv' >/dev/null 2>&1 || lacks_venv=yes
    case "$lacks_compiler$lacks_headers$lacks_gmp$lacks_venv" in
        nononono) return 1 ;;
    esac
}

packages() { # arguments: package names for the compiler, Python headers, GMP headers and venv
    list=
    [ $lacks_compiler = no ] || list="$list $1"
    [ $lacks_headers = no ] || list="$list $2"
    [ $lacks_gmp = no ] || list="$list $3"
    [ $lacks_venv = no ] || list="$list $4"
    # Unquoted on purpose: drops empty names.
    # shellcheck disable=SC2086
    echo $list
}

fill_by_apt() {
    names=$(packages build-essential "python$version-dev" libgmp-dev "python$version-venv")
    say "build dependencies are missing; installing system packages: $names"
    # The caller probes again and reports anything that is still missing.
    # shellcheck disable=SC2086
    sh scripts/test-deps.sh --install $names || true
}

name_the_line() {
    if [ $of_system = no ] && [ "$lacks_headers$lacks_venv" != nono ]; then
        die "$python has no headers or no venv module. Choose another Python: make install PYTHON=..."
    fi
    if command -v apt-get >/dev/null; then
        names=$(packages build-essential "python$version-dev" libgmp-dev "python$version-venv")
        line="sudo apt-get update && sudo apt-get install -y $names"
    elif command -v dnf >/dev/null; then
        line="sudo dnf install -y $(packages gcc "python$version-devel" gmp-devel "python$version")"
    elif command -v pacman >/dev/null; then
        line="sudo pacman -S --needed $(packages base-devel python gmp python)"
    elif command -v apk >/dev/null; then
        line="sudo apk add $(packages build-base python3-dev gmp-dev python3)"
    elif command -v brew >/dev/null; then
        # Homebrew's prefix is not in the compiler's search path.
        line="brew install gmp && export CPATH=\$(brew --prefix)/include LIBRARY_PATH=\$(brew --prefix)/lib"
    else
        die "install these with your package manager, then try again:" \
            "$(packages 'a C compiler,' "the Python $version headers," 'the GMP headers,' 'venv')"
    fi
    die "build dependencies are missing. Run this command, then try again: $line"
}

if look_for_gaps; then
    if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null &&
        { [ $of_system = yes ] || [ "$lacks_headers$lacks_venv" = nono ]; }; then
        fill_by_apt
        if look_for_gaps; then name_the_line; fi
    else
        name_the_line
    fi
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
say "installing the Python packages pinned in constraints.txt (takes a few minutes the first time)"
pip="$venv/bin/python -m pip --quiet --disable-pip-version-check --no-input"
# pip is pinned too, because its output and checks change between versions.
$pip install --constraint constraints.txt pip
$pip install --constraint constraints.txt --build-constraint constraints.txt --editable '.[dev]'

# These outdated stubs shadow the types that trio and outcome ship. See pyproject.toml.
rm -rf $venv/lib/python*/site-packages/trio-stubs $venv/lib/python*/site-packages/outcome-stubs

# Compiling takes half the time of the first start, and of every start if bytecode is not cached.
$venv/bin/python -m compileall -q -j 0 protocol ledger geo node
$venv/bin/python -c 'import libp2p, passby' || die "passby was installed but cannot be imported (see above)"
printf '%s\n' "$root" >$venv/.made-in
printf '%s\n' "${PYTHON:-}" >$venv/.made-with
touch $venv/.installed
say "done: $venv, Python $("$venv/bin/python" -c 'import platform; print(platform.python_version())')"
say "to get started, run: $venv/bin/passby start"
