"""Homes behind routers of their own, and an internet between them, in network namespaces.

    machine 192.168.1.2 -- router 192.168.1.1 | 80.1.0.2 -- internet 80.0.0.1 -- 80.2.0.2 | ...

No packet leaves the namespaces. The addresses look public, since passby, and Debian's miniupnpd
even more, know those of documentation for what they are. Both homes use the same inner addresses,
as homes do. A namespace lasts as long as a process of it: see `Namespace`.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any, Literal

import pytest
from tests.polling import until
from tests.shell import run_passby

INTERNET = "80.0.0.1"
INTERNET_V6 = "2a0e:0:0:ffff::1"
APART = ("unshare", "--net")
"""The beginning of a command that runs in a namespace of its own."""
AWAIT_S = 60
"""Patience with a busy machine; nothing here is timed."""

FILTER = """
table inet filter {{
    chain input {{
        type filter hook input priority 0; policy drop;
        ct state established,related accept
        iifname {{ "lo", "lan" }} accept
        meta l4proto {{ icmp, icmpv6 }} accept
    }}
    chain forward {{
        type filter hook forward priority 0; policy drop;
        ct state established,related accept
        iifname "lan" accept
        meta l4proto icmpv6 accept
        {open_v6}
        jump miniupnpd
    }}
    chain prerouting {{
        type nat hook prerouting priority -100;
        jump prerouting_miniupnpd
    }}
    chain postrouting {{
        type nat hook postrouting priority 100;
        jump postrouting_miniupnpd
        meta nfproto ipv4 oifname "wan" masquerade {ports}
    }}
    chain miniupnpd {{ }}
    chain prerouting_miniupnpd {{ }}
    chain postrouting_miniupnpd {{ }}
}}
"""

LETS_IN_CALLED = """
table inet called {
    set called { type ipv4_addr; flags dynamic,timeout; timeout 1m; }
    chain forward {
        type filter hook forward priority -5;
        iifname "lan" tcp sport 4411 update @called { ip daddr }
    }
    chain prerouting {
        type nat hook prerouting priority -110;
        iifname "wan" ip saddr @called tcp dport 4411 dnat ip to 192.168.1.2
    }
}
insert rule inet filter forward ct status dnat accept
"""

UPNPD = """
ext_ifname=wan
listening_ip=lan
http_port=5000
system_uptime=yes
uuid=00000000-0000-0000-0000-000000000000
lease_file={folder}/leases
enable_upnp={upnp}
enable_natpmp={pcp}
{more}
allow 1024-65535 192.168.1.0/24 1024-65535
deny 0-65535 0.0.0.0/0 0-65535
"""


class Namespace:
    """A machine's network, apart from all others; use it within `with`.

    It is held by a process that ends with its stdin, so also when the tests are killed.
    """

    def __init__(self) -> None:
        self._holder = subprocess.Popen(
            [*APART, "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._holder.stdout
        self._holder.stdout.readline()
        self._started: list[subprocess.Popen[str]] = []
        self.pid = self._holder.pid
        self.net = f"/proc/{self.pid}/ns/net"
        self.run("ip", "link", "set", "lo", "up")

    def __enter__(self) -> Namespace:
        return self

    def __exit__(self, *_: object) -> None:
        """End all that runs here, and with it the namespace."""
        for pid in self.pids():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for process in self._started:
            with process:
                pass  # closes its streams, and waits
        with self._holder:
            pass

    def pids(self) -> list[int]:
        """Return the processes that run here, but for the holder."""
        here = Path(self.net).readlink()
        found = []
        for path in Path("/proc").glob("[0-9]*/ns/net"):
            with suppress(OSError):
                if path.readlink() == here:
                    found.append(int(path.parts[2]))
        return [pid for pid in found if pid != self.pid]

    def command(self, *words: str) -> list[str]:
        """Return the command that runs `words` here."""
        return ["nsenter", f"--net={self.net}", *words]

    def run(self, *words: str, said: str | None = None) -> str:
        """Run a command here, with `said` on its stdin; return what it prints."""
        done = subprocess.run(
            self.command(*words), input=said, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, (words, done.stderr)
        return done.stdout

    def start(self, *words: str, **streams: Any) -> subprocess.Popen[str]:
        """Start a command here; it ends with the namespace."""
        self._started.append(subprocess.Popen(self.command(*words), text=True, **streams))
        return self._started[-1]

    def route(self) -> None:
        """Pass packets on, as routers do."""
        for which in ("ipv4/ip_forward", "ipv6/conf/all/forwarding"):
            self.run("sh", "-c", f"echo 1 >/proc/sys/net/{which}")

    def join(self, name: str, other: Namespace, theirs: str) -> None:
        """Lay a cable from here, where its end is called `name`, to another machine."""
        peer = ("peer", "name", theirs, "netns", str(other.pid))
        self.run("ip", "link", "add", name, "type", "veth", *peer)

    def address(self, name: str, *addresses: str) -> None:
        """Give the end of a cable its addresses, as 192.168.1.2/24."""
        added = [f"addr add {one} dev {name}" + " nodad" * (":" in one) for one in addresses]
        self.run("ip", "-batch", "-", said="\n".join([f"link set {name} up", *added]))


class Node:
    """A home folder whose node runs in a namespace, spoken to as by hand."""

    def __init__(self, inside: Namespace, path: Path, name: str, *settings: str) -> None:
        self.inside = inside
        self.path = path
        self.says("init", "--at", "52.375,4.884", "--name", name, "--yes", *settings)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run passby here with these words."""
        return run_passby(*words, "--home", str(self.path), net=self.inside.net)

    def says(self, *words: str) -> Any:
        """Return the JSON that a command prints; it must not fail."""
        done = self.run(*words, "--json")
        assert done.returncode == 0, (words, done.stdout, done.stderr, self.log())
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        return lines[0] if len(lines) == 1 else lines

    def shows(self, *words: str) -> str:
        """Return what a person sees."""
        done = self.run(*words)
        assert done.returncode == 0, (words, done.stdout, done.stderr, self.log())
        return done.stdout

    def up(self) -> Any:
        """Start the node; it runs until `down`, or as long as the lab."""
        return self.says("up", "--detach")

    def log(self) -> str:
        """Return what the node has written down."""
        log = self.path / "log"
        return log.read_text() if log.exists() else ""


@dataclass(frozen=True)
class House:
    """A machine behind a router.

    Attributes:
        machine: where nodes run, at 192.168.1.2.
        router: at 192.168.1.1, and at `address` for the world.
        address_v6: of the machine; "" without IPv6.
    """

    machine: Namespace
    router: Namespace
    address: str
    address_v6: str = ""

    def node(self, path: Path, name: str, *settings: str) -> Node:
        """Make a home here; `settings` go to `passby init`."""
        return Node(self.machine, path, name, *settings)


class Lab:
    """An internet to which homes can be added; see `lab`."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self._stack = stack
        self._folder = folder
        self._lines = 0
        self.internet = self.namespace()
        """Where anybody can be reached: at INTERNET and INTERNET_V6."""
        self.internet.route()
        self.internet.address("lo", f"{INTERNET}/32", f"{INTERNET_V6}/128")

    def namespace(self) -> Namespace:
        """Return a machine without cables."""
        return self._stack.enter_context(Namespace())

    def line(self, customer: Namespace, *, ipv6: bool = False) -> tuple[str, str]:
        """Lay a line from `wan` of a machine to the internet; return its address and its /48."""
        self._lines += 1
        number = self._lines
        self.internet.join(f"line{number}", customer, "wan")
        net, net_v6 = f"80.{number}.0", f"2a0e:0:{number}"
        ends = ([f"{net}.1/24"], [f"{net}.2/24"])
        if ipv6:
            for end, last in zip(ends, "12", strict=True):
                end.append(f"{net_v6}::{last}/64")
        self.internet.address(f"line{number}", *ends[0])
        customer.address("wan", *ends[1])
        customer.run("ip", "route", "add", "default", "via", f"{net}.1")
        if ipv6:
            customer.run("ip", "-6", "route", "add", "default", "via", f"{net_v6}::1")
            self.internet.run("ip", "-6", "route", "add", f"{net_v6}::/48", "via", f"{net_v6}::2")
        return f"{net}.2", net_v6 if ipv6 else ""

    def host(self) -> tuple[Namespace, str]:
        """Return a machine on the internet without a router, and its address."""
        machine = self.namespace()
        return machine, self.line(machine)[0]

    def house(
        self,
        *,
        random_ports: bool = False,
        lets_in_called: bool = False,
        speaks: Literal["", "upnp", "pcp", "all"] = "",
        ipv6: Literal["", "closed", "open"] = "",
        settings: str = "",
    ) -> House:
        """Return a home whose router lets nobody in.

        Args:
            random_ports: each connection leaves by a port of its own, so no hole can be punched.
            lets_in_called: whatever comes to port 4411 from an address that was called from there
                is let in.
            speaks: what the router can be asked for a port by; "pcp" is PCP and NAT-PMP.
            ipv6: whether there is IPv6, and whether the router lets it in.
            settings: more lines for miniupnpd.conf.
        """
        router, machine = self.namespace(), self.namespace()
        address, net_v6 = self.line(router, ipv6=bool(ipv6))
        router.route()
        router.join("lan", machine, "eth0")
        inner_v6 = [f"{net_v6}:1::{last}/64" for last in "12"] if ipv6 else []
        router.address("lan", "192.168.1.1/24", *inner_v6[:1])
        machine.address("eth0", "192.168.1.2/24", *inner_v6[1:])
        machine.run("ip", "route", "add", "default", "via", "192.168.1.1")
        if ipv6:
            machine.run("ip", "-6", "route", "add", "default", "via", f"{net_v6}:1::1")
        rules = FILTER.format(
            open_v6="meta nfproto ipv6 accept" if ipv6 == "open" else "",
            ports="random" if random_ports else "",
        )
        router.run("nft", "-f", "-", said=rules + LETS_IN_CALLED * lets_in_called)
        if speaks:
            self._answer_ports(router, speaks, settings)
        return House(machine, router, address, f"{net_v6}:1::2" if ipv6 else "")

    def _answer_ports(self, router: Namespace, speaks: str, settings: str) -> None:
        """Start the daemon that opens ports for who asks; it is of this router alone."""
        folder = self._folder / f"router{self._lines}"
        folder.mkdir()
        spoken = {name: "yes" if speaks in (name, "all") else "no" for name in ("upnp", "pcp")}
        if "secure_mode" not in settings:
            settings += "\nsecure_mode=yes"
        (folder / "conf").write_text(UPNPD.format(folder=folder, more=settings, **spoken))
        with (folder / "log").open("w") as log:
            pid = str(folder / "pid")
            words = ("miniupnpd", "-d", "-f", str(folder / "conf"), "-P", pid)
            process = router.start(*words, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        port = ":5000 " if speaks == "upnp" else ":5351 "
        until(lambda: port in router.run("ss", "-lntu") or process.poll() is not None)
        assert process.poll() is None, (folder / "log").read_text()


@cache
def what_is_missing() -> str:
    """Return why there can be no lab here; "" if there can."""
    wanted = ("unshare", "nsenter", "ip", "ss", "nft", "miniupnpd")
    missing = [name for name in wanted if shutil.which(name) is None]
    if missing:
        return f"without {', '.join(missing)} (`make test-deps` installs them)"
    probe = (
        "ip link add type veth && nft add table inet probe && echo 1 >/proc/sys/net/ipv4/ip_forward"
    )
    done = subprocess.run([*APART, "sh", "-c", probe], capture_output=True, text=True, check=False)
    return f"no network namespaces: {done.stderr.strip()}" if done.returncode else ""


@contextmanager
def lab(folder: Path) -> Iterator[Lab]:
    """Have an internet within the block; all of it is gone afterwards.

    Args:
        folder: where the routers' daemons write.
    """
    if os.geteuid() != 0 or what_is_missing():
        pytest.skip(what_is_missing() or "only root can make routers")
    with ExitStack() as stack:
        yield Lab(stack, folder)
