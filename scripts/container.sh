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
host_guests() {
    set -- --domain "$PASSBY_DOMAIN"
    [ "${PASSBY_AGREE_TOS:-}" != yes ] || set -- "$@" --agree-tos
    [ -z "${PASSBY_EMAIL:-}" ] || set -- "$@" --email "$PASSBY_EMAIL"
    [ -z "${PASSBY_ACME_DIRECTORY:-}" ] || set -- "$@" --acme-directory "$PASSBY_ACME_DIRECTORY"
    [ -z "${PASSBY_ACME_CA_FILE:-}" ] || set -- "$@" --acme-ca-file "$PASSBY_ACME_CA_FILE"
    passby community host on "$@"
}
[ -z "${PASSBY_DOMAIN:-}" ] || host_guests ||
    echo "Guest hosting was not changed. Check PASSBY_DOMAIN and PASSBY_AGREE_TOS=yes in .env." >&2
exec passby up
