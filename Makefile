# A menu for the lab and the tests. The code behind it is in lab/cli and scripts/build.
SHELL := /bin/bash
.DEFAULT_GOAL := help
# make would expand `$` in a command-line variable when it exports it, so each one is turned into a
# simple variable with the text as typed. Scripts read them from the environment. A recipe never
# uses $(MEMBER), which expands and does not quote.
$(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(eval override $(name) := $$(value $(name)))$(eval export $(name))))
# An empty variable counts as unset: a script would read SEED= as 0.
option_names := STACK ACCEPT_RUNS ACCEPT_KILLS BENCH CLIENT MEMBER KIND SECONDS HOW FAULT SCENARIO LOAD ROUNDS MODEL_RUNS SEQUENCES MINUTES SEED ROLL SETTING SIZE COST JOURNAL EXAMPLE PROGRAM PROJECT PROVIDER
$(foreach name,$(option_names),$(if $(value $(name)),,$(eval unexport $(name))))
NODE := node_modules/.bin/node --disable-warning=ExperimentalWarning
LAB := $(NODE) lab/cli/main.ts
SUITES := $(shell awk '/^[a-z]/ {print "test-" $$1}' test/suites.tsv)

# npm writes this file when it installs, so a newer lockfile triggers `npm ci`.
node_modules/.package-lock.json: package-lock.json
	@echo "== npm packages" >&2
	@npm ci --no-audit --no-fund --loglevel=error >&2
	@touch $@

.PHONY: help up lab down env fault test bench $(SUITES) clean preflight

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {gsub(/\$$\$$/, "$$", $$2); printf "  make %-12s %s\n", $$1, $$2}' Makefile
	@awk -F '\t' '/^[a-z]/ {printf "  make test-%-10s %s\n", $$1, $$4}' test/suites.tsv

preflight: ## check this host for the lab, and install missing Debian and npm packages
	@bash lab/cli/preflight.sh

up: preflight ## everything: set-up, the lab, `pulumi up`; STACK=dev (three members) or prod (five); PROVIDER=official: Pulumi's own aws plugin
	@$(LAB) up

lab: preflight ## only the lab, empty: for other Pulumi projects, see docs/lab.md
	@$(LAB) lab

down: node_modules/.package-lock.json ## destroy the cluster and remove the whole lab
	@$(LAB) down

env: node_modules/.package-lock.json ## exports for a shell with plain pulumi: eval "$$(make -s env)"
	@$(LAB) env

fault: node_modules/.package-lock.json ## break something on purpose: make fault KIND=machine MEMBER=leader; alone it lists the kinds
	@$(LAB) fault

test: ## what CI runs; ends with "N passed, N failed"
	@bash scripts/build/test.sh

bench: test-recovery ## how long recovery takes with default settings, for each class of fault; BENCH=volume runs one

$(SUITES): test-%:
	@bash scripts/build/test.sh $*

clean: node_modules/.package-lock.json ## remove the cache (toolchain, image)
	@$(LAB) clean
