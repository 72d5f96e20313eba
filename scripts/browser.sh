#!/bin/sh
# Run the pages' tests in the system's Chromium; called by `make browser`.
#
# Chromium is installed where that is allowed, and otherwise named in one line. Arguments go to pytest.
set -eu
cd "$(dirname "$0")/.."
python=.venv/bin/python

if ! command -v chromium >/dev/null && ! command -v chromium-browser >/dev/null &&
    ! command -v google-chrome >/dev/null; then
    if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
        echo 'browser: installing chromium'
        export DEBIAN_FRONTEND=noninteractive
        apt-get -qq update </dev/null
        apt-get -qq install -y --no-install-recommends chromium </dev/null >/dev/null
    else
        echo 'browser: install Chromium with your system, then try again; on Debian:' \
            'sudo apt-get install chromium' >&2
        exit 1
    fi
fi
$python -c 'import axe_playwright_python, playwright' 2>/dev/null ||
    $python -m pip --quiet --disable-pip-version-check --no-input install \
        --constraint constraints.txt --editable '.[browser]'
[ $# -gt 0 ] || set -- tests/browser/browser_*.py
exec $python -m pytest -n 3 --dist loadfile --no-loadscope-reorder "$@"
