"""Runs third-party OpenAPI tools against two real nodes. Start it with scripts/api-check.sh."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.node.api.test_api_responses import running_pair
from tests.openapi.fuzz import fuzz


def trade_with_generated_client(tools: Path, scratch: Path) -> bool:
    """Generate a client from the served document, and return whether it completes a trade."""
    with running_pair(scratch) as (anna, bo):
        (scratch / "openapi.json").write_text(json.dumps(anna("GET /v1/openapi.json")))
        generate = [tools / "bin" / "openapi-python-client", "generate", "--fail-on-warning"]
        generate += ["--path", "openapi.json", "--meta", "none", "--output-path", "passby_client"]
        trade = [tools / "bin" / "python", Path(__file__).with_name("generated_client_trade.py")]
        trade += [anna.node.home.socket_path, bo.node.home.socket_path]
        environment = os.environ | {"PYTHONPATH": str(scratch)}
        return all(
            subprocess.run(command, cwd=scratch, env=environment, check=False).returncode == 0
            for command in (generate, trade)
        )


def main() -> int:
    if "API_CHECK_SANDBOX" not in os.environ:
        sys.exit("Run `make api-fuzz` or `make api-client`, which set up the sandbox.")
    tools, check, *options = sys.argv[1:]
    with tempfile.TemporaryDirectory() as scratch:
        if check == "client":
            has_passed = trade_with_generated_client(Path(tools), Path(scratch))
        else:
            has_passed = fuzz(Path(tools), Path(scratch), options)
    print(f"api-check {check}: {'passed' if has_passed else 'FAILED'}")
    return int(not has_passed)


if __name__ == "__main__":
    sys.exit(main())
