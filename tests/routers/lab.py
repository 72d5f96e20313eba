"""Home networks behind NAT routers and a simulated internet, built from network namespaces.

    machine 192.168.1.2 -- router 192.168.1.1 | 80.1.0.2 -- internet 80.0.0.1 -- 80.2.0.2 | ...

No packet leaves the namespaces. The addresses look public, because passby and Debian's miniupnpd
both recognise the documentation ranges. All homes use the same private addresses, as real homes do.
A namespace lasts as long as one of its processes: see `Namespace`.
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
"""The command prefix that runs a program in a new network namespace."""
TIMEOUT_S = 60
"""A generous timeout for a busy machine. No test here measures time."""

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
    """An isolated network namespace for one machine. Use it as a context manager.

    A holder process keeps it alive. That process exits when its stdin closes, so the namespace also
    ends if the tests are killed.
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
        """Kill all processes in the namespace, which destroys it."""
        for pid in self.pids():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for process in self._started:
            with process:
                pass  # closes its streams, and waits
        with self._holder:
            pass

    def pids(self) -> list[int]:
        """Return the ids of the processes in the namespace, except the holder."""
        here = Path(self.net).readlink()
        found = []
        for path in Path("/proc").glob("[0-9]*/ns/net"):
            with suppress(OSError):
                if path.readlink() == here:
                    found.append(int(path.parts[2]))
        return [pid for pid in found if pid != self.pid]

    def command(self, *words: str) -> list[str]:
        """Return the command line that runs `words` in the namespace."""
        return ["nsenter", f"--net={self.net}", *words]

    def run(self, *words: str, said: str | None = None) -> str:
        """Run a command in the namespace with `said` on its stdin, and return its output."""
        done = subprocess.run(
            self.command(*words), input=said, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, (words, done.stderr)
        return done.stdout

    def start(self, *words: str, **streams: Any) -> subprocess.Popen[str]:
        """Start a command in the namespace. It is killed when the namespace ends."""
        self._started.append(subprocess.Popen(self.command(*words), text=True, **streams))
        return self._started[-1]

    def route(self) -> None:
        """Enable IP forwarding."""
        for which in ("ipv4/ip_forward", "ipv6/conf/all/forwarding"):
            self.run("sh", "-c", f"echo 1 >/proc/sys/net/{which}")

    def join(self, name: str, other: Namespace, theirs: str) -> None:
        """Connect to another machine with a veth pair, whose local end is called `name`."""
        peer = ("peer", "name", theirs, "netns", str(other.pid))
        self.run("ip", "link", "add", name, "type", "veth", *peer)

    def address(self, name: str, *addresses: str) -> None:
        """Assign addresses such as 192.168.1.2/24 to an interface."""
        added = [f"addr add {one} dev {name}" + " nodad" * (":" in one) for one in addresses]
        self.run("ip", "-batch", "-", said="\n".join([f"link set {name} up", *added]))


class Node:
    """A data directory whose node runs in a namespace and is controlled through the CLI."""

    def __init__(self, inside: Namespace, path: Path, name: str, *settings: str) -> None:
        self.inside = inside
        self.path = path
        self.run_json("init", "--at", "52.375,4.884", "--name", name, "--yes", *settings)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run passby in the node's namespace with the given arguments."""
        return run_passby(*words, "--home", str(self.path), net=self.inside.net)

    def run_json(self, *words: str) -> Any:
        """Run a command that must succeed, and return its JSON output."""
        done = self.run(*words, "--json")
        assert done.returncode == 0, (words, done.stdout, done.stderr, self.log())
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        return lines[0] if len(lines) == 1 else lines

    def run_text(self, *words: str) -> str:
        """Run a command that must succeed, and return its human-readable output."""
        done = self.run(*words)
        assert done.returncode == 0, (words, done.stdout, done.stderr, self.log())
        return done.stdout

    def up(self) -> Any:
        """Start the node. It runs until `down` or the end of the lab."""
        return self.run_json("up", "--detach")

    def log(self) -> str:
        """Return the node's log."""
        log = self.path / "log"
        return log.read_text() if log.exists() else ""


@dataclass(frozen=True)
class House:
    """A machine behind a router.

    Attributes:
        machine: the namespace in which nodes run, at 192.168.1.2.
        router: the router's namespace, at 192.168.1.1. Its public address is `address`.
        address_v6: the machine's IPv6 address, or "" without IPv6.
    """

    machine: Namespace
    router: Namespace
    address: str
    address_v6: str = ""

    def node(self, path: Path, name: str, *settings: str) -> Node:
        """Create a data directory on the machine. `settings` are passed to `passby init`."""
        return Node(self.machine, path, name, *settings)


class Lab:
    """A simulated internet to which homes can be added. See `lab`."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self._stack = stack
        self._folder = folder
        self._lines = 0
        self.internet = self.namespace()
        """The simulated public internet, with the addresses INTERNET and INTERNET_V6."""
        self.internet.route()
        self.internet.address("lo", f"{INTERNET}/32", f"{INTERNET_V6}/128")

    def namespace(self) -> Namespace:
        """Return a new namespace without any links."""
        return self._stack.enter_context(Namespace())

    def line(self, customer: Namespace, *, ipv6: bool = False) -> tuple[str, str]:
        """Connect a machine's `wan` interface to the internet. Return its address and its /48."""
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
        """Return a home whose router blocks inbound connections.

        Args:
            random_ports: use symmetric NAT, which defeats hole punching.
            lets_in_called: admit inbound connections to port 4411 from any address that was
                dialled from that port.
            speaks: the router's port mapping protocols. "pcp" means PCP and NAT-PMP.
            ipv6: whether there is IPv6, and whether the router admits inbound connections.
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
            self._start_miniupnpd(router, speaks, settings)
        return House(machine, router, address, f"{net_v6}:1::2" if ipv6 else "")

    def _start_miniupnpd(self, router: Namespace, speaks: str, settings: str) -> None:
        """Start this router's own miniupnpd."""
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
def missing_requirement() -> str:
    """Return why the lab cannot run on this machine, or "" if it can."""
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
    """Yield a simulated internet, and destroy it after the block.

    Args:
        folder: the directory for the files and logs of the routers' daemons.
    """
    if os.geteuid() != 0 or missing_requirement():
        pytest.skip(missing_requirement() or "only root can make routers")
    with ExitStack() as stack:
        yield Lab(stack, folder)
