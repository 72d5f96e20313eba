"""The `ledger`, `witness`, `policy` and `erase` commands, for inspecting and managing chains."""

from __future__ import annotations

import json
import re
from contextlib import ExitStack, closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import FILE, writing
from passby.node.cli.framework import CommandGroup, Session, clean, command
from passby.node.cli.option_parsers import change, limit_option
from passby.node.home.atomic_files import atomic_output
from passby.protocol.errors import ConfigError, Exit, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.ledger.witness_policy import Policy


ledger_command = CommandGroup(
    "ledger", help="Look at the entries that your node holds, yours and others'."
)
ledger_command.examples = ("passby ledger log --limit 5", "passby ledger heads")


@ledger_command.add("log", "passby ledger log --limit 5", "passby ledger log --author Ben")
@click.option("--author", metavar="AUTHOR|NAME", help="Whose entries; without it, your own.")
@limit_option(20, most=10_000)
@click.option(
    "--before", type=click.IntRange(0), metavar="SEQ", help="Only entries before this number."
)
def ledger_log(session: Session, *, author: str | None, limit: int, before: int | None) -> None:
    """List the entries of one person's chain, the newest first."""
    response = session.get("/v1/ledger/log", author=author, limit=limit, before=before)

    def lines() -> list[str]:
        rows = [
            [
                formatting.moment(entry["at_ms"]),
                formatting.who(entry.get("author_name"), entry["author"]),
                str(entry["seq"]),
                clean(entry["type_name"]),
                formatting.short(entry["id"]),
                _entry_summary(entry),
            ]
            for entry in response["entries"]
        ]
        return formatting.table(
            ["when", "author", ">number", "type", "id", "about"], rows, squeeze=5
        )

    session.out_each(response["entries"], lines)


def _entry_summary(entry: dict[str, Any]) -> str:
    match entry.get("payload"):
        case {"name": str(name)}:
            return clean(name)
        case _ if entry.get("refs"):
            return "-> " + " ".join(_format_ref(ref) for ref in entry["refs"])
        case _:
            return ""


def _format_ref(ref: Any) -> str:
    return formatting.short(ref if isinstance(ref, str) else str(ref.get("id", ref)))


@ledger_command.add("heads", "passby ledger heads")
def ledger_heads(session: Session) -> None:
    """List all chains here, and the last entry of each."""
    response = session.get("/v1/ledger/heads")

    def lines() -> list[str]:
        rows = [
            [
                clean(head.get("name") or "-"),
                formatting.short(head["author"]),
                str(head["seq"]),
                formatting.short(head["id"]),
                formatting.moment(head["at_ms"]),
                ""
                if head.get("frozen_from") is None
                else _("forked at #{frozen_from}", frozen_from=head["frozen_from"]),
            ]
            for head in response["heads"]
        ]
        return formatting.table(["name", "author", ">entries", "last", "when", ""], rows, squeeze=0)

    session.out_each(response["heads"], lines)


@ledger_command.add("show", "passby ledger show 7d21e09b")
@click.argument("entry")
def ledger_show(session: Session, *, entry: str) -> None:
    """Show all of one entry."""
    details = session.get(f"/v1/ledger/entries/{session.identity(entry)}")

    def lines() -> list[str]:
        fields = {key: value for key, value in details.items() if key not in {"payload", "raw"}}
        payload = details.get("payload") or {}
        author = formatting.who(details.get("author_name"), details["author"])
        timestamp = formatting.moment(details["at_ms"])
        return [
            _(
                "{type_name} #{seq} by {author}, {at}",
                type_name=clean(details["type_name"]),
                seq=details["seq"],
                author=author,
                at=timestamp,
            ),
            *formatting.facts(
                [
                    (key, _format_value(value))
                    for key, value in fields.items()
                    if value not in (None, [])
                ]
            ),
            *formatting.facts(
                [(f"payload.{key}", _format_value(value)) for key, value in payload.items()]
            ),
        ]

    session.out(details, lines)


def _format_value(value: Any) -> str:
    return clean(value if isinstance(value, str) else json.dumps(value, ensure_ascii=False))


@ledger_command.add(
    "export", "passby ledger export > chains.ndjson", "passby ledger export --out chains.ndjson"
)
@click.option(
    "--out",
    "target",
    type=FILE,
    metavar="FILE",
    help="Write into FILE, which appears when it is complete.",
)
def ledger_export(session: Session, *, target: Path | None) -> None:
    """Write all entries, each as a line of JSON.

    Keep them as an archive, or give them to another node.
    """
    if target is None:
        for line in session.client.lines("/v1/ledger/export"):
            click.echo(line)
        return
    count = 0
    with writing(target), atomic_output(target) as file:
        for line in session.client.lines("/v1/ledger/export"):
            file.write(line.encode() + b"\n")
            count += 1
    session.out(
        {"file": str(target), "records": count},
        lambda: [
            _(
                "{count} written to {target}.",
                count=formatting.count(count, "entry", "entries"),
                target=target,
            )
        ],
    )


@ledger_command.add(
    "prune", "passby ledger prune --dry-run", "passby ledger prune --older-than 90d"
)
@click.option(
    "--older-than", metavar="DAYS", help="Like 90d; without it, `retention_days` of your settings."
)
@click.option("--dry-run", is_flag=True, help="Only show what would be deleted.")
def ledger_prune(session: Session, *, older_than: str | None, dry_run: bool) -> None:
    """Delete old entries of others, to save space.

    Only what witnesses have cosigned is deleted, and you can get it again from its author. Your
    own entries stay, and those of people you follow; so do open offers and trades, disputes and
    proofs.
    """
    keep_days = _parse_days(older_than)
    if session.home.daemon_pid() is None:
        response = _prune_stopped_node(session, keep_days, dry=dry_run)
    else:
        body = {"keep_days": keep_days, "dry_run": dry_run}
        response = session.post("/v1/ledger/prune", body)
        while response["more"] and not dry_run:
            batch = session.post("/v1/ledger/prune", body)
            response = _merge_prune_results(response, batch)
            if not batch["entries"]:
                break

    def lines() -> list[str]:
        rows = [
            [
                formatting.who(chain["name"], chain["author"]),
                f"{chain['entries']:,}",
                f"{chain['bytes']:,}",
            ]
            for chain in response["chains"]
        ]
        entries = formatting.count(response["entries"], "entry", "entries")
        if not rows:
            return [
                _("There is nothing to delete: all is too new, or too few witnesses cosigned it.")
            ]
        outcome = _("would be deleted") if dry_run else _("deleted; new entries use the space")
        return [
            *formatting.table([_("chain of"), ">entries", ">bytes"], rows, squeeze=0),
            _(
                "{entries}, {bytes:,} bytes {end}.",
                entries=entries,
                bytes=response["bytes"],
                end=outcome,
            ),
        ]

    session.out(response, lines)


def _merge_prune_results(total_so_far: dict[str, Any], batch: dict[str, Any]) -> dict[str, Any]:
    """Merge the responses of two prune requests, adding up the totals for each chain."""
    chains = {chain["author"]: dict(chain) for chain in total_so_far["chains"]}
    for chain in batch["chains"]:
        total = chains.setdefault(chain["author"], {**chain, "entries": 0, "bytes": 0})
        for key in ("entries", "bytes"):
            total[key] += chain[key]
    return {
        **batch,
        "entries": total_so_far["entries"] + batch["entries"],
        "bytes": total_so_far["bytes"] + batch["bytes"],
        "chains": sorted(chains.values(), key=lambda chain: -int(chain["bytes"])),
    }


def _parse_days(text: str | None) -> int | None:
    if text is None:
        return None
    parsed = re.fullmatch(r"\s*([1-9][0-9]{0,4})\s*(?:d|days?)?\s*", text)
    if parsed is None:
        raise UsageError(
            _("{typed!r} is not a number of days.", typed=text), "Write it like this: 90d"
        )
    return int(parsed[1])


def _prune_stopped_node(session: Session, keep_days: int | None, *, dry: bool) -> dict[str, Any]:
    from passby.ledger.store_sqlite import SqliteStore
    from passby.node.home.follow_list import FollowedAuthors
    from passby.node.storage.database_migration import Upgrade
    from passby.node.storage.prune import (
        DAY_MS,
        checked_keep_ms,
        open_trade_parties,
        plain_freed,
        prune_alone,
    )
    from passby.node.trust.display_names import held_name
    from passby.node.trust.witness_policy_file import PolicyFile
    from passby.protocol.keys import Certificate

    home, now_ms = session.home, formatting.now_ms()
    days = home.config().retention_days if keep_days is None else keep_days
    before_ms = now_ms - checked_keep_ms(days * DAY_MS)
    policy = PolicyFile(home.policy_path)()
    with ExitStack() as stack:
        stack.enter_context(home.lock())
        Upgrade(home.path).run()
        store = stack.enter_context(closing(SqliteStore(home.database_path)))
        certificate = Certificate.parse(home.certificate)
        own_devices = {
            certificate.device,
            *(device.key for device in store.devices(certificate.root)),
        }
        exempt_authors = (
            own_devices
            | open_trade_parties(store, own_devices, now_ms)
            | set(FollowedAuthors(home.followed_path).authors())
        )
        freed = prune_alone(store, exempt_authors, policy, before_ms, now_ms, dry=dry)
        return plain_freed(freed, lambda author: held_name(store, author), dry=dry)


# The `witness` and `policy` commands: cosigning for others, and requiring cosignatures.

witness_command = CommandGroup(
    "witness", help="Cosign your neighbours' chains, so that nobody can change the past."
)
witness_command.examples = ("passby witness key", "passby witness list", "passby witness off")


@witness_command.add("on", "passby witness on")
def witness_on(session: Session) -> None:
    """Cosign the checkpoints of your neighbours' chains, from now on."""
    _set_witnessing(session, on=True)


@witness_command.add("off", "passby witness off")
def witness_off(session: Session) -> None:
    """Cosign no longer. Your node remembers what it has cosigned."""
    _set_witnessing(session, on=False)


def _set_witnessing(session: Session, *, on: bool) -> None:
    change(session, "witness", "true" if on else "false")
    if session.home.daemon_pid() is not None:
        session.post("/v1/witness", {"on": on})
    session.out(
        {"on": on},
        lambda: [
            _("Your node cosigns its neighbours' checkpoints.")
            if on
            else _("Your node cosigns nobody's checkpoints.")
        ],
    )


@witness_command.add("key", "passby witness key")
def witness_key(session: Session) -> None:
    """Show the line that makes your node a witness for others.

    They put it into their policy.txt.
    """
    from passby.ledger.checkpoint import WitnessKey
    from passby.node.trust.witness_key import witness_seed
    from passby.protocol.keys import SigningKey

    home = session.home
    vkey = str(WitnessKey(SigningKey(witness_seed(home))).verifier)
    line = f"witness {_policy_name(home.config().name)} {vkey}"
    session.out({"vkey": vkey, "line": line}, lambda: [line])


def _policy_name(name: str) -> str:
    """Convert a display name to a single word that is valid as a witness name in a policy file."""
    word = "".join(letter if letter.isalnum() else "-" for letter in name.lower()).strip("-")
    return word if word and word != "none" else "neighbour"


@witness_command.add("list", "passby witness list")
def witness_list(session: Session) -> None:
    """List what your node has cosigned, and who else is a witness."""
    response = session.get("/v1/witnesses")
    enable_command = session.line("witness on")

    def lines() -> list[str]:
        rows = [
            [
                formatting.who(chain.get("name"), chain["author"]),
                formatting.short(chain["author"]),
                f"{chain['size']:,}",
                formatting.moment(chain["at_ms"]),
            ]
            for chain in response["cosigned"]
        ]
        output = (
            formatting.table([_("chain of"), "key", ">entries", "last"], rows, squeeze=0)
            if rows
            else [_("Your node has cosigned nothing yet.")]
        )
        if not response["on"]:
            output.append(
                _("It cosigns nobody's checkpoints now. To change that: {on}", on=enable_command)
            )
        witnesses = [
            [clean(witness["policy_name"] or "-"), clean(witness["peer"]), clean(witness["vkey"])]
            for witness in response["witnesses"]
        ]
        if witnesses:
            table = formatting.table(
                ["witness in your policy", "peer", "key"], witnesses, squeeze=2
            )
            output += ["", *table]
        return output

    session.out(response, lines)


policy_command = CommandGroup(
    "policy", help="See which witnesses must cosign before you trade: the file policy.txt."
)
policy_command.examples = ("passby policy show", "passby policy check")


@policy_command.add("show", "passby policy show")
def policy_show(session: Session) -> None:
    """Show whose cosignatures your trades need.

    You also see in which file you can change that.
    """
    path = session.home.policy_path
    policy = _load_policy(path, missing=True)
    session.out(
        {"file": str(path), **_policy_json(policy)},
        lambda: (
            _policy_lines(policy)
            if policy.witnesses
            else [
                _("Your trades need nobody's cosignature."),
                _("To change that, write a line for each witness into {path},", path=path),
                _("and then who of them must cosign: quorum NAME"),
                _("A witness gets the line from `passby witness key`, on their own computer."),
            ]
        ),
    )


@policy_command.add("check", "passby policy check", "passby policy check new-policy.txt")
@click.argument("file", required=False, type=click.Path(path_type=Path, dir_okay=False))
def policy_check(session: Session, *, file: Path | None) -> None:
    """Check a policy, and show which witnesses are connected."""
    from passby.ledger.witness_policy import readable

    path = file or session.home.policy_path
    policy = _load_policy(path, missing=False)
    running = session.home.daemon_pid() is not None
    witnesses = session.get("/v1/witnesses") if running else None
    peer_by_key = {witnesses["vkey"]: _("this node")} if witnesses and witnesses["on"] else {}
    peer_by_key |= (
        {witness["vkey"]: witness["peer"] for witness in witnesses["witnesses"]}
        if witnesses
        else {}
    )
    reachable = {
        readable(name): peer_by_key.get(str(key)) for name, key in policy.witnesses.items()
    }
    result = {
        "file": str(path),
        **_policy_json(policy),
        "reachable": reachable if running else None,
    }

    def lines() -> list[str]:
        output = [_("{path} is in order.", path=path), *_policy_lines(policy)]
        if not running:
            return [*output, _("Your node is not running, so it does not know who is connected.")]
        rows = [
            [clean(name), clean(peer or _("not connected"))] for name, peer in reachable.items()
        ]
        return [*output, *(formatting.table(["witness", "peer"], rows) if rows else [])]

    session.out(result, lines)


def _load_policy(path: Path, *, missing: bool) -> Policy:
    from passby.ledger.witness_policy import NO_POLICY, parse_policy
    from passby.node.trust.witness_policy_file import read_policy

    try:
        return parse_policy(read_policy(path))
    except FileNotFoundError:
        if missing:
            return NO_POLICY
        raise ConfigError(
            _("There is no file {path}.", path=path),
            "`passby policy show` says how to write yours.",
        ) from None


def _policy_json(policy: Policy) -> dict[str, Any]:
    from passby.ledger.witness_policy import readable

    return {
        "quorum": readable(policy.quorum),
        "witnesses": {readable(name): str(key) for name, key in policy.witnesses.items()},
        "groups": {
            readable(name): {
                "k": group.k,
                "members": [readable(member) for member in group.members],
            }
            for name, group in policy.groups.items()
        },
    }


def _policy_lines(policy: Policy) -> list[str]:
    policy_json = _policy_json(policy)
    pairs = [("quorum", clean(policy_json["quorum"]))]
    pairs += [
        (
            clean(name),
            _(
                "{needed} of {names}",
                needed=group["k"],
                names=", ".join(map(clean, group["members"])),
            ),
        )
        for name, group in policy_json["groups"].items()
    ]
    pairs += [(clean(name), clean(key)) for name, key in policy_json["witnesses"].items()]
    return formatting.facts(pairs)


# The `erase` command: permanently delete an entry's payload from this node.


@command("erase", "passby erase 7d21e09b", "passby erase 7d21e09b --yes --json")
@click.argument("entry")
@click.option("--yes", is_flag=True, help="Do not ask. You cannot undo this.")
def erase_command(session: Session, *, entry: str, yes: bool) -> int:
    """Delete what an entry says, from this computer and for good.

    ENTRY may be yours or somebody else's. Its text is overwritten, and your node neither takes it
    from others again nor gives it to them. Its place in the chain stays, so the ledger can still be
    checked. You cannot delete copies that others hold.
    """
    details = session.get(f"/v1/ledger/entries/{session.identity(entry)}")
    if not yes and not _is_confirmed(session, details):
        return Exit.REFUSED
    response = session.post(f"/v1/ledger/entries/{details['id']}/erase")
    session.out(
        response,
        lambda: [
            _(
                "The text of entry {id} is deleted here, for good.",
                id=formatting.short(response["id"]),
            ),
            *([_("Others who got it before may still have it.")] if response["own"] else []),
        ],
    )
    return Exit.DONE


def _is_confirmed(session: Session, entry: dict[str, Any]) -> bool:
    label = f"{clean(entry['type_name'])} #{entry['seq']}"
    if not session.can_ask:
        raise UsageError(
            _("This would delete what {what} says. You cannot undo that.", what=label),
            "If you are sure, add --yes",
        )
    return click.confirm(_("Delete what {what} says, for good?", what=label))
