# `make help` lists what there is. PYTHON=python3.12 chooses the interpreter of .venv,
# ARGS="..." goes on to passby, T="..." to pytest.

.DEFAULT_GOAL := help
.PHONY: help install demo test browser quick fuzz check format bench cover interop package release image clean FORCE

ARGS ?=
T ?=
BIN := .venv/bin

# A moved checkout, a removed interpreter or another PYTHON= make .venv anew.
STALE := $(shell [ "$$(cat .venv/.made-in 2>/dev/null)" = "$$(pwd -P)" ] && $(BIN)/python -c '' \
	2>/dev/null || echo stale)
ifneq ($(PYTHON),)
ifneq ($(PYTHON),$(shell cat .venv/.made-with 2>/dev/null))
STALE := stale
endif
endif

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "make %-8s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

install: .venv/.installed ## make .venv from constraints.txt, with passby and its tools in it

.venv/.installed: pyproject.toml constraints.txt scripts/install.sh $(if $(STALE),FORCE)
	@PYTHON='$(PYTHON)' sh scripts/install.sh

demo: .venv/.installed ## a page on which a neighbour asks, and five nodes that trade; ARGS="--exit" ends after it
	@$(BIN)/passby demo $(ARGS)

test: .venv/.installed ## run the tests; T="tests/ledger -k fork" runs some
	@sh scripts/mosquitto.sh
	@sh scripts/routers.sh
	@$(BIN)/python -m pytest $(or $(T),-n 4 --dist loadfile --no-loadscope-reorder)

browser: .venv/.installed ## try the pages in Chromium, which it installs if it may
	@sh scripts/browser.sh $(T)

# The core, without the files that take seconds each: about 100 s of a core in all.
SLOW := protocol/trade_model protocol/trade_order protocol/stock_replay ledger/audit ledger/bundle \
	ledger/checkpoint ledger/claims ledger/proof ledger/proof_model ledger/retention \
	ledger/store_checkpoints ledger/stores_agree ledger/sync_order ledger/witness geo/book \
	geo/place_names geo/lexicon/meaning
QUICK := tests/protocol tests/ledger tests/geo tests/test_house.py tests/test_former_names.py \
	tests/node/formats tests/node/home \
	$(foreach one,$(SLOW),--ignore=tests/$(dir $(one))test_$(notdir $(one)).py)

quick: .venv/.installed ## answer within a minute: the quick tests of the core
	@HYPOTHESIS_PROFILE=quick $(BIN)/python -m pytest -n 2 $(QUICK)

check: .venv/.installed ## lint, format, types, import contracts; lines that came and went
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/lint-imports --no-logo
	@sh scripts/lines.sh

format: .venv/.installed ## mend what the linter can mend by itself
	$(BIN)/ruff check --fix
	$(BIN)/ruff format

cover: .venv/.installed ## run the tests and show the lines they miss
	@$(BIN)/coverage erase
	@$(BIN)/coverage run -m pytest $(T)
	@$(BIN)/coverage combine --quiet
	@$(BIN)/coverage report

fuzz: .venv/.installed ## fuzz decoders and parsers; T="entry proof" chooses, ARGS="--seconds 60"
	@$(BIN)/python -m tests.fuzz $(or $(T),all) $(ARGS)

bench: .venv/.installed ## measure on this machine; ARGS="ledger --json"
	@$(BIN)/passby bench $(ARGS)

interop: .venv/.installed ## let a participant in JavaScript join; needs Node 20 or newer, and npm
	@npm ci --prefix tests/interop --no-audit --no-fund --silent
	@$(BIN)/python -m pytest tests/interop/interop_js.py

package: .venv/.installed ## one Debian package in dist/, with all that passby needs
	@$(BIN)/python scripts/release.py --here

release: .venv/.installed ## ready packages for Debian, Ubuntu, other Linux and macOS, in dist/
	@$(BIN)/python scripts/release.py

# Making the image is one fixture, which takes longer than any test may hang.
image: .venv/.installed ## try the container's image without an engine; as root, with debootstrap
	@$(BIN)/python -m pytest -s -o faulthandler_timeout=3600 tests/container/container_runs.py

clean: ## remove .venv and whatever the tools left
	rm -rf .venv build dist htmlcov .coverage .coverage.* src/passby.egg-info
	rm -rf tests/interop/node_modules
	rm -rf .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
	find protocol ledger geo node tests -name __pycache__ -type d -prune -exec rm -rf {} +

FORCE:
