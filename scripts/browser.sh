#!/bin/sh
# Run the web app's tests in the system's Chromium. Called by `make browser`.
#
# Installs Playwright into .venv, but no system packages. Arguments are passed to pytest, and
# SUITE selects a suite.
set -eu
cd "$(dirname "$0")/.."
python=.venv/bin/python

if ! command -v chromium >/dev/null && ! command -v chromium-browser >/dev/null &&
    ! command -v google-chrome >/dev/null; then
    echo 'browser: Chromium was not found. `make test-deps` installs it (as root).' >&2
    exit 1
fi
if ! $python -c 'import axe_playwright_python, playwright' 2>/dev/null; then
    echo 'browser: installing playwright and axe-playwright-python into .venv'
    $python scripts/dependencies.py browser
fi
[ $# -gt 0 ] || set -- tests/browser/browser_*.py
exec $python -m pytest --suite "${SUITE:-all}" -n 3 --dist loadfile --no-loadscope-reorder "$@"
