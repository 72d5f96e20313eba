#!/bin/sh
# Install the servers that tests start, where that is allowed; called by `make test`: the MQTT broker,
# a web server that leads to the pages, and the bus of a desktop. Without one its tests are left out,
# and say so.
set -eu
missing=
for program in mosquitto nginx dbus-daemon; do
    [ -x "/usr/sbin/$program" ] || command -v $program >/dev/null || missing="$missing $program"
done
if [ -n "$missing" ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
    echo "test: installing$missing"
    export DEBIAN_FRONTEND=noninteractive
    apt-get -qq update </dev/null
    # The packages would start them for the whole machine.
    policy=/usr/sbin/policy-rc.d
    [ -e $policy ] || { printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy && made=yes; }
    for program in $missing; do
        apt-get -qq install -y --no-install-recommends "$program" </dev/null >/dev/null ||
            echo "test: without $program" >&2
    done
    [ -z "${made:-}" ] || rm $policy
fi
