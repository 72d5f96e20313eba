"""`make test-deps` installs system packages without starting or enabling a service.

The real apt-get and dpkg run in a throwaway overlay of the root file system, without a network.
They install small stand-in packages from a local repository.
"""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.e2e

_ROOT = Path(__file__).resolve().parent.parent

_ENTER_OVERLAY = """
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mount --rbind /dev root/dev
mount -t tmpfs tmpfs root/run
mkdir -p root/passby-test/scripts
cp "$2/Makefile" root/passby-test
cp "$2"/scripts/*.sh root/passby-test/scripts
exec chroot root sh -ec "cd /passby-test; $3"
"""

# The package `sample` enables and starts its service the way debhelper's scripts do. The existing
# policy-rc.d allows that.
_REPOSITORY = r"""
mkdir -p p/DEBIAN p/lib/systemd/system p/etc/init.d /repository
printf 'Package: sample\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n' \
    >p/DEBIAN/control
printf '[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n' \
    >p/lib/systemd/system/sample.service
cat >p/etc/init.d/sample <<'END'
#!/bin/sh
### BEGIN INIT INFO
# Provides: sample
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
touch /started
END
cat >p/DEBIAN/postinst <<END
#!/bin/sh
update-rc.d sample defaults
deb-systemd-helper enable sample.service
/usr/sbin/policy-rc.d sample start && /etc/init.d/sample start
$ENDING
END
chmod 755 p/DEBIAN p/DEBIAN/postinst p/etc/init.d/sample
dpkg-deb --build p /repository/sample.deb >/dev/null
{
    cat p/DEBIAN/control
    echo "Filename: ./sample.deb"
    echo "Size: $(stat -c %s /repository/sample.deb)"
    echo "SHA256: $(sha256sum </repository/sample.deb | cut -d' ' -f1)"
} >/repository/Packages
rm -rf /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/repository ./' >/etc/apt/sources.list
rm -f /usr/sbin/policy-rc.d
printf '#!/bin/sh\nexit 0\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
mkdir -p /etc/systemd/system/multi-user.target.wants
ln -s /lib/systemd/system/existing.service /etc/systemd/system/multi-user.target.wants/
state() {
    find /etc/systemd /etc/rc?.d -type l ! -name 'K*' | sort
    cat /usr/sbin/policy-rc.d*
}
"""


def _in_overlay(directory: Path, script: str) -> subprocess.CompletedProcess[str]:
    command = ["unshare", "--mount", "--net", "sh", "-ec", _ENTER_OVERLAY, "sh"]
    return subprocess.run(
        [*command, str(directory), str(_ROOT), script], capture_output=True, text=True, check=False
    )


@pytest.fixture
def overlay(tmp_path: Path) -> Path:
    tools = ("unshare", "apt-get", "deb-systemd-helper", "make")
    if not all(map(shutil.which, tools)) or _in_overlay(tmp_path, "true").returncode:
        pytest.skip("needs Debian, root and overlay mounts")
    return tmp_path


@pytest.mark.parametrize(
    ("ending", "code"),
    [("exit 0", 0), ("exit 1", 1), ("kill $(cat /script.pid)", 143)],
    ids=["success", "failure", "terminated"],
)
def test_installing_test_dependencies_starts_no_service_and_leaves_service_state_unchanged(
    overlay: Path, ending: str, code: int
) -> None:
    script = f"""ENDING='{ending}'{_REPOSITORY}
state >before
sh -c 'echo $$ >/script.pid; exec sh scripts/test-deps.sh --install sample' && code=0 || code=$?
echo "exit code $code"
test -e /etc/init.d/sample
test ! -e /started
state | diff before -
"""
    result = _in_overlay(overlay, script)
    assert result.returncode == 0, result.stdout + result.stderr
    assert result.stdout.splitlines()[0].endswith("any service: sample")
    assert "disabled sample.service" in result.stdout
    assert f"exit code {code}\n" in result.stdout


def test_only_make_test_deps_tries_to_install_a_missing_program(
    overlay: Path,
) -> None:
    """`make test-all` only reports the missing program, without running apt-get."""
    script = f"""ENDING={_REPOSITORY}
rm -f /usr/sbin/mosquitto /usr/local/sbin/mosquitto
mkdir -p .venv/bin
ln -s /bin/true .venv/bin/python
make -s --old-file .venv/.installed test-all
test -z "$(ls /var/lib/apt/lists)"
echo 'apt-get has not run'
make -s test-deps
"""
    result = _in_overlay(overlay, script)
    report, separator, installation = result.stdout.partition("apt-get has not run")
    assert separator, result.stdout + result.stderr
    assert "missing: mosquitto" in report
    assert "make test-deps" in report
    assert "any service: mosquitto" in installation
    assert result.returncode != 0
