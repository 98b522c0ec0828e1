# A menu. The code behind it is in lab/cli and scripts/operator. With PROGRAM, the folder of a Pulumi
# program, the operators' targets work on that program's cluster instead of the lab's.
SHELL := /bin/bash
.DEFAULT_GOAL := help
# make would expand `$` in a command-line variable when it exports it, so each one is turned into a
# simple variable with the text as typed. Recipes read them from the environment ("$$MEMBER"), never
# as $(MEMBER), which expands and does not quote.
$(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(eval override $(name) := $$(value $(name)))$(eval export $(name))))
# An empty variable counts as unset: a script would read SEED= as 0.
option_names := STACK ACCEPT_RUNS ACCEPT_KILLS ARGS BENCH CLIENT FROM TO JSON WATCH MEMBER KIND SECONDS HOW FAULT MINUTES SEED ROLL SETTING SIZE COST JOURNAL EXAMPLE PROGRAM PROJECT PROVIDER
$(foreach name,$(option_names),$(if $(value $(name)),,$(eval unexport $(name))))
NODE := node_modules/.bin/node --disable-warning=ExperimentalWarning
LAB := $(NODE) lab/cli/main.ts
# With ARGS=--help, no other variable is needed.
HELP := $(filter --help,$(value ARGS))
SUITES := $(shell awk '/^[a-z]/ {print "test-" $$1}' test/suites.tsv)

# npm writes this file when it installs, so a newer lockfile triggers `npm ci`.
node_modules/.package-lock.json: package-lock.json
	@echo "== npm packages" >&2
	@npm ci --no-audit --no-fund --loglevel=error >&2
	@touch $@

.PHONY: help up lab down env status verify etcdctl ssh logs alarms backup import export replace fault recover adopt delete-kept fence restore history accept test bench $(SUITES) clean preflight

help: ## this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## / && !/\(now `/ {gsub(/\$$\$$/, "$$", $$2); printf "  make %-12s %s\n", $$1, $$2}' Makefile
	@awk -F '\t' '/^[a-z]/ {printf "  make test-%-10s %s\n", $$1, $$4}' test/suites.tsv
	@printf '\nOlder targets, and the commands that replace them (in the lab, after eval "$$(make -s env)"):\n'
	@awk -F ':.*## | \\(now `|`\\)$$' '/^[a-z-]+:.*## .*\(now `/ {printf "  make %-12s %s\n%24s%s\n", $$1, $$3, "", $$2}' Makefile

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

# The older command line. `make help` lists a target apart if its text ends in "(now `…`)".

status: node_modules/.package-lock.json ## the members, one row each; WATCH=1 stays open and shows what changes; JSON=1 for programs (now `etcd-cluster status`)
	@$(LAB) status

verify: node_modules/.package-lock.json ## check that every member is healthy (now `etcd-cluster verify`)
	@$(LAB) operator verify

etcdctl: node_modules/.package-lock.json ## etcdctl on a member: make etcdctl ARGS="get --prefix /" (now `etcd-cluster etcdctl`)
	@$(LAB) operator etcdctl --

ssh: node_modules/.package-lock.json ## a shell on a member through the bastion: make ssh MEMBER=m1 (now `etcd-cluster ssh`)
	@$(LAB) operator ssh --member "$${MEMBER:$(if $(HELP),-,?)which one? for example MEMBER=m1}"

logs: node_modules/.package-lock.json ## a member's journal: make logs MEMBER=m1 (now `etcd-cluster logs`)
	@$(LAB) operator logs --member "$${MEMBER:$(if $(HELP),-,?)which one? for example MEMBER=m1}"

alarms: node_modules/.package-lock.json ## the alarms, and what to do about those that are raised (now `etcd-cluster alarms`)
	@$(LAB) operator alarms

backup: node_modules/.package-lock.json ## take a backup now, on the leader, and print its key; JSON=1 for programs (now `etcd-cluster backup create`)
	@$(LAB) operator backup $${JSON:+--json} $${MEMBER:+--member "$$MEMBER"}

import: node_modules/.package-lock.json ## move a running etcd into this cluster: make import FROM=https://…, or FROM=snapshot.db; see docs/moving.md (now `etcd-cluster migrate in`)
	@$(LAB) operator move --from "$${FROM:$(if $(HELP),-,?)which one? for example FROM=https://10.0.0.4:2379}"

export: node_modules/.package-lock.json ## move this cluster's keys into another etcd: make export TO=https://…; see docs/moving.md (now `etcd-cluster migrate out`)
	@$(LAB) operator move --to "$${TO:$(if $(HELP),-,?)which one? for example TO=https://10.0.0.4:2379}"

recover: node_modules/.package-lock.json ## clean up after a killed `pulumi up`; only ARGS=--apply changes anything (now `etcd-cluster state repair`)
	@$(LAB) operator recover-state

adopt: node_modules/.package-lock.json ## import a volume that a member created in place of a lost one into Pulumi's state; only ARGS=--apply changes anything (now `etcd-cluster state adopt-volumes`)
	@$(LAB) operator adopt-volumes

delete-kept: node_modules/.package-lock.json ## list what a destroyed cluster left: make delete-kept ARGS="--cluster NAME"; --apply deletes it for good (now `etcd-cluster purge`)
	@$(LAB) operator delete-kept

fence: node_modules/.package-lock.json ## terminate members' machines and launch no others: make fence MEMBER=m2,m3 ARGS="--confirm NAME"; ARGS=--release undoes it (now `etcd-cluster fence`)
	@$(LAB) operator fence --members "$${MEMBER:$(if $(HELP),-,?)which ones? for example MEMBER=m2,m3}"

restore: node_modules/.package-lock.json ## list the copies of the data; ARGS="--confirm NAME" restores the cluster from one, see docs/runbooks/restore.md (now `etcd-cluster restore`)
	@$(LAB) operator restore

history: node_modules/.package-lock.json ## who changed which key when, from the log archive: make history ARGS="--prefix /app --since 1h"; --values too (now `etcd-cluster history`)
	@$(LAB) operator history

replace: node_modules/.package-lock.json ## replace a member's machine, if all other members are healthy: make replace MEMBER=m1 (now `etcd-cluster replace`)
	@$(LAB) operator replace --member "$${MEMBER:$(if $(HELP),-,?)which one? for example MEMBER=m1}"

accept: node_modules/.package-lock.json ## test this project on the AWS account of this shell: asks first, costs about a dollar, removes everything; see docs/acceptance.md (now `etcd-cluster accept`)
	@$(LAB) accept
