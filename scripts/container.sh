#!/bin/sh
# Container entry point: create the data directory on first start, then run the node.
#
# A container's output is stored in its log, so the recovery phrase is not printed. It stays in the
# data directory until the user has written it down.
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
