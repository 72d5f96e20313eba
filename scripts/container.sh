#!/bin/sh
# What a container runs: the first time it makes the home, and then it is the node.
#
# What a container prints is kept in its log, so the 24 words stay in the home until somebody has
# them on paper.
set -eu
make_home() (
    : "${PASSBY_NAME:?is missing: the name that neighbours see}"
    : "${PASSBY_PLACE:?is missing: a town, a postcode or latitude,longitude}"
    passby init --yes --later --name "$PASSBY_NAME" --at "$PASSBY_PLACE"
)
[ -e "$PASSBY_HOME/config.toml" ] || make_home || {
    failed=$?
    [ "${1:-}" = --stay ] || exit "$failed"
    echo "No home was made. Change .env, and type again: docker compose up --detach" >&2
    exec sleep infinity
}
exec passby up
