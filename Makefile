# `make help` lists the targets. PYTHON=python3.12 selects the interpreter for .venv.
# ARGS="..." is passed to passby and T="..." to pytest.

.DEFAULT_GOAL := help
.PHONY: help install demo test test-long test-all test-deps browser firefox quick fuzz api-fuzz api-client check format bench cover interop package release image clean FORCE

ARGS ?=
T ?=
BIN := .venv/bin
SUITE := all
PYTEST := $(BIN)/python -m pytest
BY_FILE := --dist loadfile --no-loadscope-reorder

# Rebuild .venv if the checkout has moved, its interpreter is gone or PYTHON= has changed.
STALE := $(shell [ "$$(cat .venv/.made-in 2>/dev/null)" = "$$(pwd -P)" ] && $(BIN)/python -c '' \
	2>/dev/null || echo stale)
ifneq ($(PYTHON),)
ifneq ($(PYTHON),$(shell cat .venv/.made-with 2>/dev/null))
STALE := stale
endif
endif

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

install: .venv/.installed ## create .venv with passby and the development tools

.venv/.installed: pyproject.toml constraints.txt scripts/install.sh scripts/dependencies.py $(if $(STALE),FORCE)
	@PYTHON='$(PYTHON)' sh scripts/install.sh

# --data and --track are inputs of the side scenes, so they select the full demo.
demo: .venv/.installed ## play the founding story and the audit on local nodes; ARGS="--exit" stops afterwards
	@$(BIN)/passby dev demo $(if $(filter --data% --track%,$(ARGS)),,--story-only) $(ARGS)

# Some tests wait for sockets or the disk, so two cores need a third worker.
test: .venv/.installed ## run the core suite; T="tests/ledger -k fork" selects any tests instead
	@$(PYTEST) $(or $(T),--suite core -n 3 $(BY_FILE))

test-long: ## run the long suite, which CI leaves out, including its browser tests
	@$(MAKE) --no-print-directory --keep-going test-all browser SUITE=long

test-all: .venv/.installed ## run all non-browser tests; SUITE=core, integration or long selects one suite
	@sh scripts/test-deps.sh --check
	@$(PYTEST) --durations=20 --suite $(SUITE) -n 5 $(BY_FILE) $(T)

test-deps: ## install system packages for the optional tests (needs root; enables no service)
	@sh scripts/test-deps.sh

browser: .venv/.installed ## test the web app in Chromium (see test-deps); SUITE=integration or long selects one suite
	@SUITE=$(SUITE) sh scripts/browser.sh $(T)

firefox: .venv/.installed ## run one guest journey in the system's Firefox
	@$(BIN)/python -m pytest tests/browser/firefox_guest.py

quick: .venv/.installed ## run the core suite without its daemons, with few Hypothesis examples
	@HYPOTHESIS_PROFILE=quick $(BIN)/python -m pytest --suite core -m "not slow and not e2e" -n 2 --dist loadfile

check: .venv/.installed ## check lint, formatting, types and import contracts; count changed lines
	$(BIN)/ruff check
	$(BIN)/ruff format --check
	$(BIN)/mypy
	$(BIN)/mypy examples
	$(BIN)/lint-imports --no-logo
	@sh scripts/lines.sh

format: .venv/.installed ## apply automatic lint fixes and format the code
	$(BIN)/ruff check --fix
	$(BIN)/ruff format

cover: .venv/.installed ## run the tests and report uncovered lines
	@$(BIN)/coverage erase
	@$(BIN)/coverage run -m pytest $(T)
	@$(BIN)/coverage combine --quiet
	@$(BIN)/coverage report

fuzz: .venv/.installed ## fuzz decoders and parsers; for example T="entry proof" ARGS="--seconds 60"
	@$(BIN)/python -m tests.fuzz $(or $(T),all) $(ARGS)

api-fuzz: .venv/.installed ## fuzz every API route with schemathesis (needs bubblewrap); ARGS="-n 100"
	@sh scripts/api-check.sh fuzz $(ARGS)

api-client: .venv/.installed ## complete a trade with a client generated from OpenAPI (needs bubblewrap)
	@sh scripts/api-check.sh client

bench: .venv/.installed ## run a benchmark; for example ARGS="ledger --json"
	@$(BIN)/passby dev bench $(ARGS)

interop: .venv/.installed ## test against the JavaScript peer (needs Node.js 20 or newer and npm)
	@npm ci --prefix tests/interop --no-audit --no-fund --silent
	@$(BIN)/python -m pytest tests/interop/interop_js.py

package: .venv/.installed ## build a self-contained Debian package in dist/
	@$(BIN)/python scripts/release.py --here

release: .venv/.installed ## build packages for Debian, Ubuntu, other Linux and macOS in dist/
	@$(BIN)/python scripts/release.py

# A fixture builds the image, which takes longer than the default timeout for a hung test.
image: .venv/.installed ## test the container image without a container engine (needs root and debootstrap)
	@$(BIN)/python -m pytest -s -o hang_timeout=3600 tests/container/container_runs.py

clean: ## remove .venv, build output and caches
	rm -rf .venv build dist htmlcov .coverage .coverage.* src/passby.egg-info
	rm -rf tests/interop/node_modules
	rm -rf .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
	find protocol ledger geo node tests -name __pycache__ -type d -prune -exec rm -rf {} +

FORCE:
