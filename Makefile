# The front door. A target that builds does its own set-up on a machine with apt; see scripts/setup.sh.
.PHONY: help build tour demo dist wheel package docs test test-all test-rest sim chaos mutants bench bench-failover check-long check-releases check-platforms asan tsan lint tidy format clean
.DEFAULT_GOAL := help

# The tools of scripts/toolchain.sh, if it has run.
export PATH := $(addsuffix :,$(wildcard /opt/conclave-tools/bin))$(PATH)

BUILD ?= build
# The packages are fully optimized, so they have a build of their own. It shares its objects with build-dist through ccache.
PACKAGE_BUILD ?= build-package
JOBS ?= $(shell nproc)
PRESET ?= default
PLATFORMS = debian-12 debian-13 debian-12-root debian-13-root current core shared arm64
LAST_RELEASE = $(shell awk '/^[0-9]/ {commit = $$2} END {print commit}' tests/releases/releases.txt)

help:
	@echo "make tour        build only the server and four recipes, then watch them at work (half a minute once built)"
	@echo "make demo        build, then watch masters fail over, hosts upgrade, gateways follow, tasks go on (two minutes once built)"
	@echo "make test        build, then test the server, the recipes and each job once (two minutes at most, once built)"
	@echo "make test-all    the same, and the tests with etcd, databases, gateways and a browser; test-rest runs only these"
	@echo "make build       $(BUILD)/bin/conclaved and $(BUILD)/bin/conclave"
	@echo "make dist        one tarball of both programs for machines without Debian's packages"
	@echo "make wheel       the Python package with both programs in it, in build-dist"
	@echo "make package     Debian packages of the server, the command and the library, in $(BUILD)/packages"
	@echo "make docs        write docs/commands.md and docs/server-flags.md from the tables behind --help"
	@echo "make sim         seeds of a whole simulated cluster (200; make sim SEEDS=n for more)"
	@echo "make chaos       real databases, gateways and rollouts under random faults (three seeds, ten minutes; needs root)"
	@echo "make mutants     bugs planted in the server, one at a time: which check finds each"
	@echo "make bench       build, then measure against etcd (an hour on a quiet machine)"
	@echo "make bench-failover  measure PostgreSQL's failovers beside Patroni's (a quiet machine; needs root)"
	@echo "make check-long  the tests that take longer; PART=… runs one of those that scripts/check_long.sh lists"
	@echo "make check-releases  the examples of the last release's manual on today's product (needs root)"
	@echo "make check-platforms  build and test elsewhere; PART=… runs one of: $(PLATFORMS)"
	@echo "make asan | tsan the tests under a sanitizer;  make lint | tidy | format   style"

# Two cores need some minutes when nothing is cached.
$(BUILD)/build.ninja: CMakePresets.json
	@scripts/setup.sh build
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)-configure.log 2>&1 \
	  || { cat $(BUILD)-configure.log; exit 1; }
	@mv $(BUILD)-configure.log $(BUILD)/configure.log

build: $(BUILD)/build.ninja
	@echo "build: some minutes on two cores the first time, seconds after that"
	@ninja -C $(BUILD) -j $(JOBS) conclaved conclave

dist:
	@scripts/setup.sh build
	@JOBS=$(JOBS) packaging/dist.sh

wheel:
	@scripts/setup.sh wheel
	@JOBS=$(JOBS) packaging/wheel.sh

package:
	@scripts/setup.sh package
	@mkdir -p $(PACKAGE_BUILD) && cmake -S . -B $(PACKAGE_BUILD) -G Ninja > $(PACKAGE_BUILD)/configure.log
	@ninja -C $(PACKAGE_BUILD) -j $(JOBS) conclaved conclave conclave_embedded conclave_shards conclave-reference
	@packaging/package.sh $(PACKAGE_BUILD) $(BUILD)/packages

docs: $(BUILD)/build.ninja
	@ninja -C $(BUILD) -j $(JOBS) --quiet conclave-reference
	@$(BUILD)/bin/conclave-reference --write docs

tour: $(BUILD)/build.ninja
	@echo "tour: building the server, the client and four recipes; later commands reuse them"
	@ninja -C $(BUILD) -j $(JOBS) tour
	@$(BUILD)/bin/tour

# Each story prints the address of its console, which is the same for all; an open page goes on to the next.
demo: export DEMO_CONSOLE = on
demo: $(BUILD)/build.ninja
	@scripts/setup.sh demo
	@ninja -C $(BUILD) -j $(JOBS) conclaved conclave master_slave os_upgrade api_gateway batch_of_tasks
	@$(BUILD)/bin/master_slave
	@$(BUILD)/bin/os_upgrade --nginx build/peers/usr/sbin/nginx
	@$(BUILD)/bin/api_gateway --nginx build/peers/usr/sbin/nginx
	@$(BUILD)/bin/batch_of_tasks

# The core's tests report before the command is built. If one of them fails, the other tests still run.
test:
	@scripts/setup.sh quick
	@mkdir -p $(BUILD) && cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@echo "test: stage 1 of 2, the core's unit tests"
	@ninja -C $(BUILD) -j $(JOBS) first_tests
	@scripts/run_tests.py $(BUILD) -L quick -L first --progress; first=$$?; test $$first != 130 || exit 130; \
	  echo "test: stage 2 of 2, the command, the other recipes and a simulated cluster"; \
	  ninja -C $(BUILD) -j $(JOBS) quick_tests && scripts/run_tests.py $(BUILD) -L quick -LE first --progress; second=$$?; \
	  test $$first = 0 || { echo "test: stage 1 has failed; see above"; exit 1; }; exit $$second

test-all test-rest:
	@scripts/setup.sh test
	@mkdir -p $(BUILD) && { test -e $(BUILD)/peers || ln -s $(CURDIR)/build/peers $(BUILD)/peers; }
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@ninja -C $(BUILD) -j $(JOBS)
	@scripts/run_tests.py $(BUILD) -LE '$(if $(filter test-rest,$@),long|quick,long)'

sim: $(BUILD)/build.ninja
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@ninja -C $(BUILD) -j $(JOBS) --quiet bin/sim
	@$(BUILD)/bin/sim --seeds $(or $(SEEDS),200)

# Other flags: make chaos CHAOS='--event power_off:primary --ttl 30'
chaos: build
	@scripts/setup.sh chaos
	@$(if $(filter 0,$(shell id -u)),,sudo env PATH="$$PATH") tests/chaos/chaos --build $(BUILD) $(if $(SEED),--seed $(SEED)) \
	  $(if $(SEEDS),--seeds $(SEEDS)) $(if $(MINUTES),--minutes $(MINUTES)) $(if $(RELEASE),--release $(RELEASE)) \
	  $(if $(STORE),--store $(STORE)) $(CHAOS)

mutants: $(BUILD)/build.ninja
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@ninja -C $(BUILD) -j $(JOBS) --quiet bin/mutants
	@$(BUILD)/bin/mutants --jobs $(JOBS)

# One workload: make bench BENCH='--only W2 --repetitions 1'
# W31 to W33 compare with the last release, which is built for them unless BENCH names its programs.
runs_locks = $(if $(findstring --only,$(BENCH)),$(findstring W31,$(BENCH))$(findstring W32,$(BENCH))$(findstring W33,$(BENCH)),all)
bench_release = $(if $(findstring --release,$(BENCH)),,$(if $(runs_locks),$(BUILD)/releases/bench-$(LAST_RELEASE)))
bench: $(BUILD)/build.ninja
	@scripts/setup.sh bench
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@ninja -C $(BUILD) -j $(JOBS) conclaved conclave conclave-bench
	@$(if $(bench_release),JOBS=$(JOBS) PRESET=$(PRESET) bench/locks/build_release.sh $(LAST_RELEASE) $(bench_release))
	@$(BUILD)/bin/conclave-bench $(BENCH) $(if $(bench_release),$$(test ! -d $(bench_release) || echo --release $(bench_release)/build/bin))

bench-failover: build
	@scripts/setup.sh bench-failover
	@$(if $(filter 0,$(shell id -u)),,sudo env PATH="$$PATH") bench/failover/run --build $(BUILD) $(BENCH)

asan tsan:
	@scripts/setup.sh test
	@scripts/sanitize.sh $@

check-long: $(BUILD)/build.ninja
	@scripts/setup.sh test
	@scripts/setup.sh long
	@test -e $(BUILD)/peers || ln -s $(CURDIR)/build/peers $(BUILD)/peers
	@cmake --preset $(PRESET) -B $(BUILD) > $(BUILD)/configure.log
	@ninja -C $(BUILD) -j $(JOBS)
	@scripts/check_long.sh $(BUILD) $(PART)

check-releases: build
	@scripts/setup.sh test
	@test -e $(BUILD)/peers || ln -s $(CURDIR)/build/peers $(BUILD)/peers
	@tests/releases/last_manual.py $(BUILD) $(LAST_RELEASE)

check-platforms: build
	@failed=; for part in $(or $(PART),$(PLATFORMS)); do \
	  JOBS=$(JOBS) tests/system/platforms/check.sh $(BUILD) $$part || failed="$$failed $$part"; \
	done; test -z "$$failed" || { echo "These platforms have failed:$$failed"; exit 1; }

lint:
	@scripts/setup.sh lint
	@scripts/lint.sh

tidy: $(BUILD)/build.ninja
	@scripts/setup.sh tidy
	@scripts/tidy.sh

format:
	@git ls-files '*.cc' '*.h' | xargs clang-format -i

clean:
	@rm -rf $(BUILD) build-asan build-tsan build-dist build-package build-tidy build-lint build-fuzz build-debug build-core build-library build-shared build-arm64
