"""Play a scenario against the passby on PYTHONPATH, and record each outcome.

    python recorder.py SCENARIO RECORDING

`scenario.txt` describes the input. The working directory must be an empty scratch directory. This
program runs against both versions, so it uses only their command lines and sockets.
"""

from __future__ import annotations

import http.client
import json
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import closing, redirect_stderr, redirect_stdout, suppress
from pathlib import Path
from string import Template
from typing import Any, Final, TypedDict
from urllib.parse import urlsplit

import passby
from passby.node.cli import main

_WAIT_S: Final = 30
"""How long a step may wait for another node. It only matters if the step is going to fail."""
_POLL_S: Final = 0.2
_OUTPUT_MAX: Final = 400
"""Characters of each step's output that are recorded, to explain a difference."""
_HOUR_MS: Final = 3_600_000


class Outcome(TypedDict):
    """The result of one step: its exit code or HTTP status, and the JSON values that it printed."""

    code: int
    succeeded: bool
    values: list[Any]
    output: str


def _outcome(code: int, output: str, *, succeeded: bool) -> Outcome:
    try:
        values = [json.loads(output)]
    except ValueError:
        values = []
        for line in output.splitlines():
            with suppress(ValueError):
                values.append(json.loads(line.removeprefix("data:")))
    # A line of text or binary data can happen to be a JSON number.
    values = [value for value in values if isinstance(value, dict | list)]
    return {"code": code, "succeeded": succeeded, "values": values, "output": output[:_OUTPUT_MAX]}


def _run_in_process(args: list[str]) -> Outcome:
    sys.argv = ["passby", *args]
    with tempfile.TemporaryFile("w+", encoding="utf-8") as output:
        try:
            with redirect_stdout(output), redirect_stderr(output):
                main()
        except SystemExit as stop:
            code = int(stop.code or 0)
        output.seek(0)
        return _outcome(code, output.read(), succeeded=code == 0)


def _run_in_child(args: list[str], *, interrupt: bool) -> Outcome:
    command = [sys.executable, "-m", "passby.node.cli", *args]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8"
    ) as process:
        assert process.stdout is not None
        output = process.stdout.readline()
        if interrupt:
            process.send_signal(signal.SIGINT)
        output += process.stdout.read()
    expected = 128 + signal.SIGINT if interrupt else 0
    return _outcome(process.returncode, output, succeeded=process.returncode == expected)


def _send(node: str, request: str) -> tuple[http.client.HTTPConnection, http.client.HTTPResponse]:
    method, path, *rest = request.split(" ", 2)
    text = rest[0] if rest else "{}"
    body = Path(text[1:]).read_bytes() if text.startswith("@") else text.encode()
    connection = http.client.HTTPConnection("passby")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(f"{node}/passby.sock")
    connection.request(method, path, body if method == "POST" else None)
    return connection, connection.getresponse()


def _request(node: str, request: str) -> Outcome:
    try:
        connection, response = _send(node, request)
    except (OSError, http.client.HTTPException) as error:
        return _outcome(0, repr(error), succeeded=False)
    with closing(connection):
        body = response.read().decode(errors="replace")
    return _outcome(response.status, body, succeeded=response.status == 200)


def _listen(node: str, request: str) -> Outcome:
    """Open an event stream. The outcome's values grow until the node stops."""
    connection, response = _send(node, request)
    outcome = _outcome(response.status, "", succeeded=response.status == 200)

    def collect() -> None:
        with closing(connection), suppress(OSError, http.client.HTTPException):
            for line in response:
                if line.startswith(b"data:"):
                    outcome["values"].append(json.loads(line[5:]))

    threading.Thread(target=collect, daemon=True).start()
    return outcome


def _field(outcome: Outcome, path: str) -> Any:
    """Return the value at a dotted path in the first JSON value of an outcome, or None."""
    try:
        value = outcome["values"][0]
        for key in path.split("."):
            value = value[int(key) if isinstance(value, list) else key]
    except (LookupError, TypeError):
        return None
    return value


def _holds(condition: str, outcome: Outcome) -> bool:
    if not outcome["succeeded"]:
        return False
    if condition == "success":
        return True
    if condition.startswith("contains "):
        return condition.removeprefix("contains ") in json.dumps(outcome["values"])
    path, _, expected = condition.partition("=")
    value = _field(outcome, path)
    return str(value) == expected if expected else bool(value)


def _prepare(action: str) -> None:
    """Carry out a line of the scenario that does not call passby."""
    match shlex.split(action):
        case ["write", path, *lines]:
            Path(path).parent.mkdir(exist_ok=True)
            with Path(path).open("a", encoding="utf-8") as file:
                file.writelines(f"{line}\n" for line in lines)
            Path(path).chmod(0o600)
        case ["copy", source, target]:
            shutil.copytree(source, target)
        case ["visit", link]:
            url = urlsplit(link)
            assert url.hostname in {"127.0.0.1", "localhost"}, link
            with closing(http.client.HTTPConnection(url.netloc)) as connection:
                connection.request("GET", url.path)
                connection.getresponse().read()
        case _:
            raise ValueError(f"unknown action: {action}")


def _perform(node: str, action: str, modifiers: dict[str, str]) -> Outcome:
    if action.startswith(("GET ", "POST ")):
        return (_listen if "stream" in modifiers else _request)(node, action)
    args = ["--home", str(Path.cwd() / node), *shlex.split(action)]
    if "text" not in modifiers:
        args.append("--json")
    if "process" in modifiers or "interrupt" in modifiers:
        return _run_in_child(args, interrupt="interrupt" in modifiers)
    return _run_in_process(args)


def _play(step: str, variables: dict[str, Any]) -> Outcome | None:
    node, _, rest = Template(step).safe_substitute(variables).partition(": ")
    action, *suffixes = rest.split(" | ")
    if node == "setup":
        _prepare(action)
        return None
    modifiers = {name: value for name, _, value in (text.partition(" ") for text in suffixes)}
    deadline = time.monotonic() + _WAIT_S
    outcome = _perform(node, action, modifiers)
    while "until" in modifiers and not _holds(modifiers["until"], outcome):
        if time.monotonic() > deadline or "$" in rest:  # "$" means a variable is still unset
            outcome["succeeded"] = False
            break
        time.sleep(_POLL_S)
        outcome = _perform(node, action, modifiers)
    for assignment in modifiers.get("save", "").split():
        name, _, path = assignment.partition("=")
        if (value := _field(outcome, path)) is not None:
            variables[name] = value if isinstance(value, str) else json.dumps(value)
    return outcome


def _record(scenario: Path, recording: Path) -> None:
    now_ms = time.time_ns() // 1_000_000
    variables = {
        "dir": Path.cwd(),
        "photo": Path(passby.__file__).parent / "node/lab/demo/photos/books.jpg",
        "track": Path(passby.__file__).parent / "node/lab/data/ride.csv",
        "now": now_ms,
        "in_1_hour": now_ms + _HOUR_MS,
        "in_3_hours": now_ms + 3 * _HOUR_MS,
        "in_9_days": now_ms + 9 * 24 * _HOUR_MS,
        "trips": json.dumps(
            [
                [
                    (52.375 + minute / 1000, 4.884, now_ms - day * 24 * _HOUR_MS + minute * 60_000)
                    for minute in range(12)
                ]
                for day in range(5)
            ]
        ),
    }
    outcomes = []
    for step in scenario.read_text("utf-8").splitlines():
        print(time.strftime("%X"), step, flush=True)
        outcome = _play(step, variables)
        if outcome and not outcome["succeeded"]:
            print(f"  failed with {outcome['code']}: {outcome['output']!r}", flush=True)
        outcomes.append(outcome)
    recording.write_text(json.dumps(outcomes), encoding="utf-8")


if __name__ == "__main__":
    # A background job ignores SIGINT, and its children would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    _record(Path(sys.argv[1]), Path(sys.argv[2]))
