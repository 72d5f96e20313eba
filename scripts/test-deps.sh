#!/bin/sh
# Install the system programs that optional tests need, without starting or enabling any service.
#
#   test-deps.sh                        install the missing programs (`make test-deps`)
#   test-deps.sh --check                only report the missing programs (`make test-all`)
#   test-deps.sh --install PACKAGE...   install these packages the same way (scripts/install.sh)
#
# Installing needs root and apt-get. Debian has no kubo, so that comes from conda-forge and needs
# micromamba, mamba or conda. The script exits 1 if a program is still missing afterwards.
set -eu
# dpkg needs these directories, and the servers are installed there.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

# PROGRAM:DEBIAN_PACKAGE. miniupnpd-nftables has the daemon without the miniupnpd system service.
programs='mosquitto:mosquitto nginx:nginx dbus-daemon:dbus-daemon ip:iproute2 ss:iproute2
    nft:nftables miniupnpd:miniupnpd-nftables chromium:chromium fish:fish groff:groff-base
    pebble:pebble'
kubo_package=kubo=0.40.1
kubo_prefix=/opt/passby-test-kubo
policy=/usr/sbin/policy-rc.d
saved_policy=$policy.before-passby
policy_marker='# Temporary file of passby: no service starts during `make test-deps`.'

log() { printf 'test-deps: %s\n' "$*"; }
die() { log "$*" >&2; exit 1; }

is_installed() {
    case $1 in
        chromium) command -v chromium || command -v chromium-browser || command -v google-chrome ;;
        *) command -v "$1" ;;
    esac >/dev/null
}

find_missing() {
    missing_programs='' missing_packages=''
    for entry in $programs; do
        is_installed "${entry%:*}" && continue
        missing_programs="$missing_programs ${entry%:*}"
        case "$missing_packages " in
            *" ${entry#*:} "*) ;;
            *) missing_packages="$missing_packages ${entry#*:}" ;;
        esac
    done
    has_kubo || missing_programs="$missing_programs ipfs"
}

has_kubo() { is_installed "${IPFS:-ipfs}"; }

install_kubo() {
    [ "$(id -u)" = 0 ] || die 'installing kubo needs root. Run: sudo make test-deps'
    conda=$(command -v micromamba || command -v mamba || command -v conda) ||
        die 'installing kubo needs micromamba, mamba or conda. Or put its `ipfs` program on PATH.'
    log "installing $kubo_package from conda-forge in $kubo_prefix"
    for attempt in 1 2 3; do
        rm -rf $kubo_prefix
        "$conda" create -y -q -p $kubo_prefix --override-channels -c conda-forge $kubo_package \
            </dev/null && break
        [ $attempt != 3 ] || die 'could not install kubo (see the output above)'
    done
    ln -sf $kubo_prefix/bin/ipfs /usr/local/bin/ipfs
}

# Print the symlinks that enable a systemd unit or a SysV init script.
enablement_links() {
    find /etc/systemd/system /etc/systemd/user -type l ! -lname /dev/null 2>/dev/null || true
    find /etc/rc?.d -type l -name 'S*' 2>/dev/null || true
}

# policy-rc.d stops packages from starting their services, but not from enabling them at boot.
disable_new_services() {
    enablement_links | grep -vxF -e "${links_before:-none}" | while read -r link; do
        name=${link##*/}
        case $link in
            /etc/systemd/*) rm -f "$link" && log "disabled $name" ;;
            # A K link keeps the script disabled. Without any link, an upgrade would enable it.
            *) mv -f "$link" "${link%/*}/K${name#S}" ;;
        esac || log "could not disable $link" >&2
    done
}

restore_policy() {
    if grep -qsxF "$policy_marker" $policy; then rm -f $policy; fi
    if [ -e $saved_policy ] || [ -L $saved_policy ]; then mv -f $saved_policy $policy; fi
}

forbid_service_starts() {
    restore_policy # in case an earlier run was killed
    if [ -e $policy ] || [ -L $policy ]; then mv $policy $saved_policy; fi
    printf '#!/bin/sh\n%s\nexit 101\n' "$policy_marker" >$policy
    chmod 755 $policy
}

clean_up() {
    set +e
    trap '' HUP INT PIPE TERM
    disable_new_services
    restore_policy
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
}

# Waits for other package managers (unattended-upgrades) and retries failed downloads.
apt_get() {
    DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
        apt-get -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 "$@" </dev/null
}

install_packages() {
    if ! command -v apt-get >/dev/null; then
        die "apt-get was not found. Install the equivalents of these Debian packages: $*"
    elif [ "$(id -u)" != 0 ]; then
        die "installing $* needs root. Run: sudo make test-deps"
    fi
    log "installing these packages, without starting or enabling any service: $*"
    apt_get -qq update || log 'could not update the package lists; using the existing ones' >&2
    dependencies=$(apt_get --simulate install --no-install-recommends "$@" 2>/dev/null |
        awk '$1 == "Inst" { printf " %s", $2 }')
    [ -z "$dependencies" ] || log "including dependencies:$dependencies"

    links_before=$(enablement_links)
    trap clean_up EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 141' PIPE
    trap 'exit 143' TERM
    forbid_service_starts
    # One package at a time, so that an unavailable package does not block the others.
    failed=''
    for package; do
        if ! output=$(apt_get -q install -y --no-remove --no-install-recommends "$package" 2>&1); then
            printf '%s\n' "$output" | tail -n 20 >&2
            failed="$failed $package"
        fi
    done
    [ -z "$failed" ] || die "could not install:$failed (see the apt-get output above)"
}

case ${1:-} in
    --check)
        find_missing
        if [ -n "$missing_programs" ]; then
            echo "test: optional programs are missing:$missing_programs"
            echo 'test: some tests need them. `make test-deps` installs them (as root).'
        fi
        ;;
    --install)
        shift
        install_packages "$@"
        ;;
    '')
        find_missing
        # shellcheck disable=SC2086  # a list of words
        [ -z "$missing_packages" ] || install_packages $missing_packages
        has_kubo || install_kubo
        find_missing
        [ -z "$missing_programs" ] || die "still missing after installation:$missing_programs"
        log 'all optional test programs are installed'
        ;;
    *) die "usage: $0 [--check | --install PACKAGE...]" ;;
esac
