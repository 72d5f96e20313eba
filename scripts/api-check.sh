#!/bin/sh
# Check the HTTP API with third-party OpenAPI tools. Called by `make api-fuzz` and `make api-client`.
#
#   api-check.sh fuzz [OPTION...]   run schemathesis on every route, with these extra options
#   api-check.sh client             complete a trade with a generated client
#
# The tools are installed into $API_TOOLS (default: build/api-tools). Fuzzed requests can name any
# file or address, so everything runs in a sandbox: it has only a loopback network, sees only the
# system's programs and the code, and can write only to memory.
set -eu
cd "$(dirname "$0")/.."
root=$(pwd -P)
python=$root/.venv/bin/python
tools=${API_TOOLS:-$root/build/api-tools}

if ! command -v bwrap >/dev/null; then
    echo 'api-check: bwrap was not found. Install the package bubblewrap.' >&2
    exit 1
fi
if [ ! -x "$tools/bin/schemathesis" ] || [ ! -x "$tools/bin/openapi-python-client" ]; then
    echo "api-check: installing schemathesis and openapi-python-client into $tools"
    "$python" -m venv "$tools"
    "$tools/bin/pip" --quiet --disable-pip-version-check --no-input install \
        schemathesis==4.32.5 openapi-python-client==0.29.1
fi

set -- --chdir "$root" "$python" -m tests.openapi "$tools" "$@"
python_paths=$("$python" -c 'import sys; print(sys.base_prefix, *filter(None, sys.path), sep="\n")')
while read -r path; do
    set -- --ro-bind-try "$path" "$path" "$@"
done <<EOF
$python_paths
$(printf '%s\n' /usr /bin /sbin /lib /lib64 /etc "$root" "$tools")
EOF
exec bwrap --unshare-all --die-with-parent --new-session --cap-drop ALL \
    --proc /proc --dev /dev --tmpfs /tmp --dir /tmp/home \
    --clearenv --setenv HOME /tmp/home --setenv LANG C.UTF-8 --setenv API_CHECK_SANDBOX 1 \
    --setenv PATH "$tools/bin:/usr/bin:/bin" "$@"
