# Twinring: one Makefile, no configure step. `make help` lists the targets.
MODE    ?= release
B       := build/$(MODE)
PREFIX  ?= /usr/local
VERSION := 0.8.0

CFLAGS ?= -O2 -g
# Where the default compiler is older, the new one has its version in its name.
installed_or = $(if $(shell command -v $(1)),$(1),$(2))
ifeq ($(MODE),fuzz)
CC     := $(call installed_or,clang-22,clang)
else ifeq ($(origin CC),default)
CC     := $(call installed_or,gcc-16,cc)
endif
std := -std=gnu23 -I. -D_GNU_SOURCE -DTWINRING_VERSION='"$(VERSION)"' -MMD -MP -Wall -Wextra \
       -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wswitch-enum -Wvla -pthread \
       -fno-strict-aliasing -fstack-protector-strong -fPIE $(if $(WERROR),-Werror)
san.release := -D_FORTIFY_SOURCE=2 -fstack-clash-protection
san.asan := -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer \
            -O1 -DPOOL_MALLOC
san.tsan := -fsanitize=thread -O1
# common/base/mutation.h: TWINRING_BUG=NAME switches a rule off, to see whether the tests notice
san.mutations := -DTWINRING_MUTATIONS
san.fuzz := -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined -O1 \
            -DPOOL_MALLOC -Wno-missing-field-initializers
# The last two are defaults of Debian's GCC, but not of every GCC. The packages rely on them.
hardening := -pie -Wl,-z,relro,-z,now -Wl,-z,noexecstack -Wl,--build-id -Wl,--as-needed

pkgs := libevent libevent_pthreads jansson yaml-0.1 openssl zlib libxxhash libbsd-overlay
pkg_cflags := $(shell pkg-config --cflags $(pkgs) 2>/dev/null)
LDLIBS := $(shell pkg-config --libs $(pkgs) 2>/dev/null) -lm -lresolv
# only what runs the agent links these; the proxy never does
ZOOKEEPER ?= 1
ZK_LDLIBS := $(if $(filter 0,$(ZOOKEEPER)),,-lzookeeper_mt)
AGENT_LDLIBS := $(shell pkg-config --libs libcurl 2>/dev/null) $(ZK_LDLIBS)

sources = $(sort $(shell find $(1) -name '*.c'))
obj = $(patsubst %.c,$(B)/%.o,$(wildcard $(1)))
LUA    := common/proto/redis/lua
COMMON := $(call obj,$(call sources,common)) $(B)/lua/scripts.o
AGENT  := $(filter-out $(B)/agent/main.o $(B)/agent/ctl/%,$(call obj,$(call sources,agent)))
PROXY  := $(filter-out $(B)/proxy/main.o,$(call obj,$(call sources,proxy)))

Q := $(if $(V),,@)
say = $(if $(V),,@printf '  %-6s %s\n' $(1) $@)

.PHONY: all proxy
all: $(B)/twinring-proxy $(B)/twinring-agent $(B)/twinringctl ## build the programs into build/$(MODE); ZOOKEEPER=0 leaves out ZooKeeper's client
proxy: $(B)/twinring-proxy ## build only the proxy, which needs neither curl nor ZooKeeper's client

$(B)/twinring-proxy: $(B)/proxy/main.o $(PROXY) $(COMMON)
$(B)/twinring-proxy:
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) $(hardening) -pthread $(LDFLAGS) -o $@ $^ $(LDLIBS)

$(B)/twinring-agent: $(B)/agent/main.o $(AGENT) $(COMMON)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) $(hardening) -pthread $(LDFLAGS) -o $@ $^ $(AGENT_LDLIBS) $(LDLIBS)

CTL := $(call obj,$(call sources,agent/ctl))
CTL_AGENT := $(filter $(B)/agent/store/% $(B)/agent/view/% $(B)/agent/change/% \
	$(B)/agent/notify/output_text.o $(B)/agent/server/primary_% $(B)/agent/server/%_settings.o \
	$(addprefix $(B)/agent/promote/,split_survey.o fitness.o progress.o server_case.o replica_view.o \
		rights.o command_batch.o) \
	$(addprefix $(B)/agent/server/,redis_memory.o redis_needs.o search_indexes.o failure.o \
		server_label.o),$(AGENT))
$(B)/twinringctl: $(CTL) $(CTL_AGENT) $(COMMON)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) $(hardening) -pthread $(LDFLAGS) -o $@ $^ $(ZK_LDLIBS) $(LDLIBS)

.PHONY: compiler
compiler:
	@deploy/toolchain.sh check-compiler $(CC)

$(B)/%.o: %.c | compiler
	$(call say,CC)
	@mkdir -p $(@D)
	$(Q)$(CC) $(std) $(pkg_cflags) $(CFLAGS) $(san.$(MODE)) $(test_flags) -pipe -c -o $@ $<

# make does not see that a flag has changed: what names the version depends on this file.
$(call obj,$(shell grep -rls --include='*.c' TWINRING_VERSION agent common proxy tests/unit)): Makefile

$(B)/agent/store/store_zk.o: std += $(if $(ZK_LDLIBS),,-DWITHOUT_ZOOKEEPER)
$(B)/agent/store/store_zk.o: $(if $(wildcard $(B)/zookeeper-$(ZOOKEEPER)),,zookeeper-choice)
.PHONY: zookeeper-choice
zookeeper-choice:
	@mkdir -p $(B) && rm -f $(B)/zookeeper-* $(B)/agent/store/store_zk.o && touch $(B)/zookeeper-$(ZOOKEEPER)

# Debian 12's ccache does not notice that a file of #embed has changed.
$(B)/common/net/http_pages.o: export CCACHE_DISABLE := 1

# Each Lua script with its parts. The line numbers in a server's errors are those of these files.
WHOLE_SCRIPTS := $(patsubst $(LUA)/%,$(B)/lua/%,$(sort $(wildcard $(LUA)/*.lua)))
$(B)/lua/%.lua: $(LUA)/%.lua $(wildcard $(LUA)/parts/*.lua) $(LUA)/join.awk
	@mkdir -p $(@D)
	$(Q)awk -v folder=$(LUA)/ -f $(LUA)/join.awk $< >$@.new && mv $@.new $@
$(B)/lua/scripts.o: $(WHOLE_SCRIPTS) $(LUA)/embed.awk | compiler
	$(call say,EMBED)
	$(Q)awk -f $(LUA)/embed.awk $(WHOLE_SCRIPTS) >$(@:.o=.c)
	$(Q)$(CC) $(std) $(pkg_cflags) $(CFLAGS) $(san.$(MODE)) -c -o $@ $(@:.o=.c)

# --- tests ---------------------------------------------------------------------------------------
# There are a hundred test programs. Each takes only the objects that it needs, and gold does that faster.
PRODUCT := $(B)/tests/product.a
$(PRODUCT): $(AGENT) $(PROXY) $(COMMON)
	@mkdir -p $(@D)
	$(Q)rm -f $@ && $(AR) qcsT $@ $^
test_objects = $(filter %.o,$^) $(PRODUCT)
fast_link := $(if $(shell command -v ld.gold),-fuse-ld=gold)
MARK_POINT := $(B)/tests/unit/mark_point.o
check_libs = -Wl,--wrap=_mark_point $(shell pkg-config --libs check)
UNIT := $(patsubst %.c,$(B)/%,$(wildcard tests/unit/*/test_*.c))
SIM  := $(patsubst %.c,$(B)/%,$(wildcard tests/sim/test_*.c))
CLUSTER := $(patsubst %.c,$(B)/%,$(wildcard tests/sim/cluster/test_*.c))
$(UNIT) $(SIM) $(CLUSTER): $(B)/%: $(B)/%.o $(MARK_POINT) $(PRODUCT)

# Most tests take longer to optimise than to run, and debug information doubles the time of a link.
# For gdb, remove the test program and its object, and build it with DEBUG_TESTS=1.
ifeq ($(MODE)$(DEBUG_TESTS),release)
fast_link += -Wl,--strip-debug
COMPUTING := $(addprefix $(B)/tests/,unit/agent/test_transition unit/common/test_ring)
$(addsuffix .o,$(filter-out $(COMPUTING),$(UNIT) $(SIM) $(CLUSTER))): test_flags := -O0 -g0 -U_FORTIFY_SOURCE
endif

AGENT_UNIT := $(filter $(B)/tests/unit/agent/%,$(UNIT))
AGENT_RIG  := $(filter-out $(AGENT_UNIT:=.o),$(call obj,tests/unit/agent/*.c))
$(AGENT_UNIT): $(AGENT_RIG)
SHORT_TIMEOUTS := coordinator nanny probe push server_conn
$(SHORT_TIMEOUTS:%=$(B)/tests/unit/agent/test_%): $(call obj,tests/unit/steady_clock.c)
$(filter %/test_ctl_edit,$(AGENT_UNIT)): $(call obj,agent/ctl/spec/edit.c)
$(filter %/test_store_memory,$(AGENT_UNIT)): $(call obj,tests/sim/cluster/store_memory.c)
$(AGENT_UNIT): unit_libs := $(AGENT_LDLIBS)
$(UNIT):
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) -pthread $(fast_link) $(LDFLAGS) -o $@ $(test_objects) $(unit_libs) $(LDLIBS) \
		$(check_libs)

.PHONY: unit
unit: $(UNIT) ## build the unit tests

.PHONY: pictures
pictures: all ## take the pictures of the web page in deploy/doc/images again
	@TWINRING_BUILD=$(MODE) TWINRING_PICTURES=$(CURDIR)/deploy/doc/images /usr/bin/python3 -m pytest -q \
		tests/e2e/operators/test_page.py tests/e2e/operators/test_health_page.py \
		tests/e2e/operators/test_slow_page.py -k 'grows or worst or culprits'

# --- demo: make demo; make demo KEEP=1 ---------------------------------------------------------------
.PHONY: demo
demo: ## packages, build, then proxy and control plane with real servers and clients; KEEP=1 leaves them running
	@MAKE='$(MAKE)' KEEP='$(KEEP)' deploy/demo.sh

.PHONY: recording
recording: all ## record the terminal of the README anew: deploy/doc/images/expand.svg
	@unshare --map-root-user --net sh -c 'ip link set lo up && exec /usr/bin/python3 -B deploy/demo/recording.py $(B)' \
		>build/expand.svg && mv build/expand.svg deploy/doc/images/expand.svg

# --- check: the tests, ending in "N passed, N failed" ------------------------------------------------
.PHONY: check check-more check-unit check-e2e check-long check-mutations check-asan check-tsan check-build-unit check-build-sim
check: ## the tests for every change
	@MODE=$(MODE) tests/check.sh
check-more: ## all end-to-end tests that are not slow, and those of data also under ASan; runs nightly
	@MODE=$(MODE) tests/check.sh more; status=$$?; MODE=asan tests/check.sh data-more && exit $$status
check-unit: ## unit and simulation tests only
	@MODE=$(MODE) tests/check.sh c
check-e2e: ## end-to-end tests only, also those outside the gate; PYTEST_ARGS='-k swap' picks some
	@MODE=$(MODE) tests/check.sh e2e
check-long: ## the other tests, in parts of at most 20 minutes; goes on where it stopped; PART='NAME...' runs these
	@deploy/install-deps.sh long && MODE=$(MODE) tests/check_long.py $(PART)
.PHONY: check-servers
check-servers: all ## ring changes over each server program, and mixed, and a Redis Cluster of each; SERVERS='PATH PATH ...'
	@MODE=$(MODE) SERVERS='$(SERVERS)' tests/check_servers.sh
.PHONY: check-kubernetes
check-kubernetes: all ## the chart and the manifests on a real control plane, which it fetches; needs root; PYTEST_ARGS='-k roll' picks some
	@deploy/install-deps.sh check && tests/kubernetes/fetch.sh
	@TWINRING_BUILD=$(MODE) /usr/bin/python3 -m pytest -v -rP -n 4 --dist loadfile tests/kubernetes $(PYTEST_ARGS)
.PHONY: check-alerts
check-alerts: all ## metrics, alerts and dashboards with a real Prometheus, whose package it installs
	@deploy/install-deps.sh alerts
	@TWINRING_BUILD=$(MODE) /usr/bin/python3 -m pytest -q tests/e2e/operators/alerts.py
check-asan: ## the tests of make check under AddressSanitizer and UndefinedBehaviorSanitizer
	@MODE=asan tests/check.sh
check-tsan: ## unit tests and the threaded end-to-end tests under ThreadSanitizer
	@MODE=tsan tests/check.sh
.PHONY: model check-model model-table
check-model: ## the protocol's models, small: each rule holds, and breaks something when removed
	@tests/check.sh model
model: ## the protocol's models, large: about half an hour and up to 8 GB; MODEL='--only LOCK'
	@deploy/install-deps.sh check && tests/model/check deep $(MODEL)
model-table: ## write tests/model/table.txt again, from the models
	@tests/model/check table >tests/model/table.new && mv tests/model/table.new tests/model/table.txt
check-mutations: ## each rule of a transition switched off in turn: the tests must notice
	@MODE=mutations tests/check.sh e2e
check-build-unit: $(UNIT)
check-build-sim: $(SIM) $(CLUSTER)

# --- simulation: the data path under a fake clock and scripted sockets -----------------------------
SIM_HARNESS := $(patsubst %.c,$(B)/%.o,$(filter-out tests/sim/test_%,$(wildcard tests/sim/*.c)))
# It defines all symbols of io.c and clock.c, so the linker leaves those files out.
$(SIM): $(SIM_HARNESS)
# agents, a proxy and a store in one process
CLUSTER_HARNESS := $(filter-out $(B)/tests/sim/cluster/test_%,$(call obj,tests/sim/cluster/*.c)) \
	$(filter %/fake_io.o %/fake_threads.o,$(SIM_HARNESS))
$(CLUSTER): $(CLUSTER_HARNESS)
$(CLUSTER): sim_libs := $(filter-out -lzookeeper_mt,$(AGENT_LDLIBS))
$(SIM) $(CLUSTER):
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) -pthread $(fast_link) $(LDFLAGS) -o $@ $(test_objects) $(sim_libs) $(LDLIBS) \
		$(check_libs)

.PHONY: sim
sim: $(SIM) $(CLUSTER) ## build the simulations

# --- bench: make bench BENCH='--quick --only get' --------------------------------------------------
BENCH_TOOLS := $(addprefix $(B)/tests/bench/,lg floor lockstep counters.so)
$(B)/tests/bench/lg: $(call obj,tests/bench/lg*.c)
$(B)/tests/bench/lg: bench_libs := -lssl -lcrypto -lm
$(B)/tests/bench/floor: $(call obj,tests/bench/floor*.c)
$(B)/tests/bench/lockstep: $(call obj,tests/bench/lockstep*.c) \
	$(B)/tests/bench/lg_work.o $(B)/tests/bench/floor_frame.o
$(filter-out %.so,$(BENCH_TOOLS)):
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) $(LDFLAGS) -o $@ $^ $(bench_libs)
# Not from the shared rules: it is the library that replaces what fortified code calls.
$(B)/tests/bench/counters.so: tests/bench/counters.c tests/bench/counters.h | compiler
	$(call say,LINK)
	@mkdir -p $(@D)
	$(Q)$(CC) -std=gnu23 -I. -D_GNU_SOURCE -Wall -Wextra -O1 -g -fPIC -shared -fno-builtin \
		-U_FORTIFY_SOURCE -o $@ $<

# --- the load with a history, for the end-to-end tests of transitions --------------------------------
LOAD := $(B)/tests/e2e/load
$(LOAD): $(call obj,tests/e2e/c/load*.c)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) $(LDFLAGS) -o $@ $^
.PHONY: check-build-e2e
check-build-e2e: $(LOAD) $(B)/tests/bench/counters.so $(B)/tests/bench/lg

# --- chaos: the whole system at random; make chaos CHAOS='--runs 24 --seconds 240 --jobs 3' ----------
RELAY := $(B)/tests/chaos/relay
$(RELAY): $(B)/tests/chaos/relay.o
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) -pthread $(LDFLAGS) -o $@ $^
.PHONY: chaos check-build-chaos
check-build-chaos: $(LOAD) $(RELAY)
chaos: all ## operators and faults at random, and nothing may be lost: tests/chaos/README.md
	@/usr/bin/python3 tests/chaos/run.py --build $(B) $(CHAOS)

.PHONY: chaos-mutations
chaos-mutations: check-build-chaos ## does that test notice when a rule is switched off? Up to an hour
	@$(MAKE) --no-print-directory MODE=mutations all
	@/usr/bin/python3 tests/chaos/mutations.py $(CHAOS)

.PHONY: bench bench-tools
bench-tools: $(BENCH_TOOLS)
bench: all bench-tools ## compare with nutcracker; BENCH=--quick is shorter; BENCH=--help lists the other benchmarks
	@/usr/bin/python3 -B tests/bench/run.py --build $(B) $(BENCH)

# --- fuzzing: make fuzz T=codec_resp_request SECS=60; T=all for each in turn ---------------------------
FUZZ   := $(patsubst %.c,$(B)/%,$(wildcard tests/fuzz/fuzz_*.c))
REPLAY := $(patsubst tests/fuzz/fuzz_%.c,$(B)/tests/fuzz/replay_%,$(wildcard tests/fuzz/fuzz_*.c))
T    ?= all
SECS ?= 60

$(FUZZ): $(B)/%: $(B)/%.o $(PROXY) $(COMMON)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) -fsanitize=fuzzer -pthread -o $@ $^ $(LDLIBS)

$(REPLAY): $(B)/tests/fuzz/replay_%: $(B)/tests/fuzz/fuzz_%.o $(B)/tests/fuzz/replay.o $(PRODUCT)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(san.$(MODE)) -pthread $(fast_link) -o $@ $(test_objects) $(LDLIBS)

# Targets for parts of the agent link only those parts.
fuzzers_of = $(B)/tests/fuzz/fuzz_$(1) $(B)/tests/fuzz/replay_$(1)
$(call fuzzers_of,replica_view): $(call obj,agent/promote/replica_view.c)
$(call fuzzers_of,server_figures): $(call obj,agent/server/size_settings.c)
$(call fuzzers_of,rack_replies): $(call obj,$(addprefix agent/ctl/repair/,rack_state.c redis_*.c memcached_*.c))

.PHONY: fuzz fuzz-replay fuzz-build replay-build
fuzz-build: $(if $(filter all,$(T)),$(FUZZ),$(B)/tests/fuzz/fuzz_$(T))
replay-build: $(REPLAY)
fuzz: ## look for inputs that break T (or all) for SECS seconds each; needs clang 22
	@$(MAKE) --no-print-directory MODE=fuzz T=$(T) fuzz-build
	@tests/fuzz/run.sh fuzz $(T) $(SECS)
fuzz-replay: ## try every known input again, with the sanitizers of any compiler
	@$(MAKE) --no-print-directory MODE=asan replay-build
	@tests/fuzz/run.sh replay

# --- lint and format ------------------------------------------------------------------------------------
TIDY := $(patsubst %.c,build/lint/%.tidy,$(call sources,common proxy agent))
build/lint/%.tidy: %.c .clang-tidy $(B)/%.o | linter-versions
	$(call say,TIDY)
	@mkdir -p $(@D)
	$(Q)clang-tidy-22 --quiet $< -- $(filter-out -MMD -MP,$(std)) $(pkg_cflags) >$@.log 2>&1 || \
		{ cat $@.log; exit 1; }
	@touch $@

.PHONY: lint lint-new tidy tidy-flags format linter-versions
linter-versions:
	@tests/lint/versions.sh
tidy: $(TIDY)
tidy-flags:
	$(info $(filter-out -MMD -MP,$(std)) $(pkg_cflags))@:
lint-new: linter-versions ## clang-tidy, flake8 and mypy for the files added after 1775a36; FILES='a.c b.py' picks some
	@tests/lint/new_code.py $(FILES)
lint: linter-versions $(B)/twinring-proxy $(B)/twinringctl ## layers, documentation, clang-tidy, cppcheck, shellcheck, luacheck, formatting
	@status=0; \
	$(MAKE) --no-print-directory -k tidy || status=1; \
	$(MAKE) --no-print-directory format FORMAT_CHECK=1 || status=1; \
	tests/lint/run.sh $(B) || status=1; exit $$status
format: ## format the C sources; FORMAT_CHECK=1 only says which are not
	@tests/lint/versions.sh clang-format
	@git ls-files --cached --others --exclude-standard '*.[ch]' | \
		$(if $(FORMAT_CHECK),tests/lint/record.py --rules .clang-format clang-format --dry-run -Werror,xargs clang-format -i)

# --- install: make install PREFIX=/usr DESTDIR=/tmp/package ----------------------------------------------
# A user without root can write only below PREFIX.
UNPRIVILEGED := $(if $(DESTDIR)$(filter 0,$(shell id -u)),,1)
SYSCONFDIR ?= $(if $(UNPRIVILEGED),$(PREFIX))/etc
INSTALL := \
	755:$(B)/twinring-proxy:$(PREFIX)/bin/twinring-proxy \
	755:$(B)/twinring-agent:$(PREFIX)/bin/twinring-agent \
	755:$(B)/twinringctl:$(PREFIX)/bin/twinringctl \
	644:deploy/man/twinring-agent.8:$(PREFIX)/share/man/man8/twinring-agent.8 \
	644:deploy/completion/twinring-agent.bash:$(PREFIX)/share/bash-completion/completions/twinring-agent \
	644:deploy/systemd/twinring-agent.service:$(PREFIX)/lib/systemd/system/twinring-agent.service \
	644:deploy/systemd/twinring-leave.service:$(PREFIX)/lib/systemd/system/twinring-leave.service \
	644:deploy/man/twinringctl.8:$(PREFIX)/share/man/man8/twinringctl.8 \
	644:deploy/completion/twinringctl.bash:$(PREFIX)/share/bash-completion/completions/twinringctl \
	644:deploy/man/twinring-proxy.8:$(PREFIX)/share/man/man8/twinring-proxy.8 \
	644:deploy/man/twinring-proxy.yml.5:$(PREFIX)/share/man/man5/twinring-proxy.yml.5 \
	644:deploy/completion/twinring-proxy.bash:$(PREFIX)/share/bash-completion/completions/twinring-proxy \
	644:deploy/systemd/twinring-proxy.service:$(PREFIX)/lib/systemd/system/twinring-proxy.service \
	$(foreach p,twinring-proxy twinring-agent twinring,\
		644:deploy/systemd/$(p).sysusers:$(PREFIX)/lib/sysusers.d/$(p).conf \
		644:deploy/systemd/$(p).logrotate:$(SYSCONFDIR)/logrotate.d/$(p)) \
	$(foreach p,twinring-proxy twinring-agent twinringctl,\
		644:deploy/completion/$(p).zsh:$(PREFIX)/share/zsh/site-functions/_$(p))
DOC := $(PREFIX)/share/doc/twinring
DOC_FILES = $(addprefix $(DOC)/,$(shell deploy/tools/install-doc.sh --list))

# Where Debian's package has nutcracker, and its service starts it. That program is moved aside, and
# comes back with `make uninstall`. A package (DESTDIR) has to divert it in its own scripts.
NUTCRACKER_PATH ?= $(if $(UNPRIVILEGED),$(PREFIX),/usr)/sbin/nutcracker
NUTCRACKER_DROP_IN = $(PREFIX)/lib/systemd/system/nutcracker.service.d/nutcracker.conf
DIVERT := dpkg-divert --local --rename --divert $(NUTCRACKER_PATH).twemproxy
# Where Dynomite's own `make install` puts it. That program is moved aside, too.
DYNOMITE_PATH ?= $(PREFIX)/sbin/dynomite
dynomite = $(DESTDIR)$(DYNOMITE_PATH)

.PHONY: install install-proxy uninstall install-list
install-list: ## list what install writes, one path a line
	@printf '%s\n' $(foreach entry,$(INSTALL),$(lastword $(subst :, ,$(entry)))) $(DOC_FILES)
install: all ## install under DESTDIR and PREFIX; NUTCRACKER=1, MCROUTER=1, DYNOMITE=1 also in place of those
install-proxy: proxy ## the same for the proxy alone
install-proxy: INSTALL := $(foreach entry,$(INSTALL),\
	$(if $(findstring /twinring-agent,$(entry))$(findstring /twinringctl,$(entry))$(findstring /twinring-leave,$(entry)),,$(entry)))
install install-proxy:
	@for entry in $(INSTALL); do \
		from=$${entry#*:}; to=$(DESTDIR)$${from#*:}; from=$${from%%:*}; \
		install -D -m $${entry%%:*} $$from $$to && echo "  $$to" || exit 1; \
	done
	@deploy/tools/install-doc.sh $(DESTDIR)$(DOC) && echo "  $(DESTDIR)$(DOC)/"
	@sed -i 's,/usr/bin/twinring,$(PREFIX)/bin/twinring,' \
		$(DESTDIR)$(PREFIX)/lib/systemd/system/twinring-*.service
	@cd $(DESTDIR)$(PREFIX)/bin && \
	for name in $(if $(MCROUTER),mcrouter) $(if $(DYNOMITE),dynomite) $(if $(NUTCRACKER),nutcracker); do \
		if [ -f $$name ] && ! [ $$name -ef twinring-proxy ]; then mv $$name $$name.original || exit 1; fi; \
		ln -sf twinring-proxy $$name || exit 1; done
	$(if $(DYNOMITE),@mkdir -p $(dir $(dynomite)); \
		if [ -f $(dynomite) ] && [ ! -L $(dynomite) ]; then mv $(dynomite) $(dynomite).original; fi)
	$(if $(DYNOMITE),ln -sfr $(DESTDIR)$(PREFIX)/bin/twinring-proxy $(dynomite))
	$(if $(NUTCRACKER),$(if $(DESTDIR)$(UNPRIVILEGED),,@if command -v dpkg-divert >/dev/null; then \
		$(DIVERT) --add $(NUTCRACKER_PATH); \
	elif [ -f $(NUTCRACKER_PATH) ] && [ ! -L $(NUTCRACKER_PATH) ]; then \
		mv $(NUTCRACKER_PATH) $(NUTCRACKER_PATH).twemproxy; fi))
	$(if $(NUTCRACKER),@mkdir -p $(DESTDIR)$(dir $(NUTCRACKER_PATH)))
	$(if $(NUTCRACKER),ln -sf $(PREFIX)/bin/twinring-proxy $(DESTDIR)$(NUTCRACKER_PATH))
	$(if $(NUTCRACKER),install -D -m 644 deploy/systemd/nutcracker.conf $(DESTDIR)$(NUTCRACKER_DROP_IN))
uninstall: ## remove what install put there, configuration and data excepted
	@for entry in $(INSTALL); do rm -f $(DESTDIR)$${entry##*:}; done
	@rm -f $(addprefix $(DESTDIR),$(DOC_FILES) $(NUTCRACKER_DROP_IN))
	@case "$$(readlink $(dynomite))" in *twinring-proxy) rm -f $(dynomite); \
		[ ! -f $(dynomite).original ] || mv $(dynomite).original $(dynomite);; esac
	@for path in $(addprefix $(DESTDIR)$(PREFIX)/bin/,nutcracker mcrouter dynomite); do \
		if [ "$$(readlink $$path)" = twinring-proxy ]; then rm -f $$path; \
			[ ! -f $$path.original ] || mv $$path.original $$path; fi; done
	@if [ "$$(readlink $(DESTDIR)$(NUTCRACKER_PATH))" = $(PREFIX)/bin/twinring-proxy ]; then \
		rm -f $(DESTDIR)$(NUTCRACKER_PATH); \
		if [ -z "$(DESTDIR)$(UNPRIVILEGED)" ] && command -v dpkg-divert >/dev/null; then \
			$(DIVERT) --remove $(NUTCRACKER_PATH); fi; fi
	@[ ! -d $(DESTDIR)$(DOC) ] || find $(DESTDIR)$(DOC) -type d -empty -delete

# --- Debian packages: sudo apt install ./build/deb/twinring-proxy_*.deb ----------------------------------
# Built in a copy of the source, because their tools want debian/ at the top and write into it. The
# variables are this make's own, and would change what the other one builds.
DEB := build/deb
.PHONY: deb check-deb check-readme
deb: ## build Debian packages into build/deb
	@deploy/install-deps.sh deb
	@rm -rf $(DEB) && mkdir -p $(DEB)/source
	@cp -a Makefile LICENSE README.md agent common deploy proxy $(DEB)/source
	@cp -a $(DEB)/source/deploy/debian $(DEB)/source/debian
	@cd $(DEB)/source && env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u MODE dpkg-buildpackage -b -us -uc
	@rm -rf $(DEB)/source && ls $(DEB)/*.deb
check-deb: deb ## install, start, upgrade and purge the packages in a clean Debian; needs root
	@deploy/install-deps.sh check-deb
	@tests/deb/check.sh $(DEB)
check-readme: ## what the README and the handbook say, in a clean Debian; needs root, micromamba and the network
	@/usr/bin/python3 -B tests/deb/readme.py

# --- one archive for any Linux: the same objects, linked statically -----------------------------------
ARCHIVE := build/archive
STATIC  := $(addprefix $(ARCHIVE)/,twinring-proxy twinring-agent twinringctl)
.PHONY: archive check-archive
archive: all $(STATIC) ## build a tarball of programs that need no library, into build/archive
	@deploy/archive/pack.sh $(ARCHIVE) $(VERSION)
check-archive: archive ## try it in a root that has nothing else; needs root
	@deploy/install-deps.sh check-archive
	@TWINRING_BUILD=$(MODE) /usr/bin/python3 -m pytest -q tests/e2e/operators/archive.py
# Made anew when the system gets new packages, which may have fixes.
$(ARCHIVE)/curl/libcurl.a: deploy/archive/curl.sh $(wildcard /var/lib/dpkg/status)
	$(call say,CURL)
	$(Q)deploy/install-deps.sh archive && CC='$(CC)' deploy/archive/curl.sh $(@D)
$(ARCHIVE)/twinring-proxy: $(B)/proxy/main.o $(PROXY)
$(ARCHIVE)/twinring-agent: $(B)/agent/main.o $(AGENT) $(ARCHIVE)/curl/libcurl.a
$(ARCHIVE)/twinringctl: $(CTL) $(CTL_AGENT)
# glibc warns of each function that could load a library; start.c sees to it that none does.
$(STATIC): $(B)/deploy/archive/start.o $(COMMON) $(wildcard /var/lib/dpkg/status)
	$(call say,LINK)
	@mkdir -p $(@D)
	$(Q)$(CC) $(CFLAGS) $(subst -pie,-static-pie,$(hardening)) -pthread -Wl,--trace -o $@ $(filter %.o,$^) \
		$(filter %.a,$^) $(ZK_LDLIBS) $(shell pkg-config --static --libs $(pkgs) 2>/dev/null) -lm -lresolv \
		>$@.inputs 2>$@.log || { cat $@.log >&2; exit 1; }

DOC_TESTS := $(addprefix $(B)/tests/unit/,common/test_config proxy/test_stats \
	proxy/test_failure_policy agent/test_agent_config agent/test_agent_metrics)
.PHONY: docs
docs: all $(DOC_TESTS) ## write all pages that are made from tables of the code
	@for t in $(DOC_TESTS); do \
		out=$$(TWINRING_WRITE_DOCS=1 $$t) || { echo "$$out"; exit 1; }; \
	done
	@deploy/tools/man5.py >deploy/man/twinring-proxy.yml.5
	@deploy/tools/sample.py
	@deploy/tools/redis_commands.py >deploy/doc/reference/redis-commands.md
	@deploy/tools/own_names.py >deploy/doc/reference/own-keys.md
	@deploy/tools/alerts_page.py >deploy/doc/reference/alerts.md
	@deploy/tools/server_commands.py
	@deploy/tools/grafana.py
	@cp deploy/monitoring/grafana/*.json deploy/monitoring/prometheus/alerts.yml deploy/helm/twinring/files/monitoring
	@$(B)/twinringctl completion bash >deploy/completion/twinringctl.bash
	@$(B)/twinringctl completion zsh >deploy/completion/twinringctl.zsh

.PHONY: site
site: ## build the manual as a web site with search, into build/site; installs mkdocs
	@deploy/install-deps.sh site && deploy/tools/make_site.py build/site

compile_commands.json: Makefile $(patsubst $(B)/%.o,%.c,$(filter-out $(B)/lua/%,$(COMMON))) $(PROXY:$(B)/%.o=%.c) $(AGENT:$(B)/%.o=%.c) $(CTL:$(B)/%.o=%.c) ## for editors
	@/usr/bin/python3 -c 'import json, os, sys; at = sys.argv.index("--"); print(json.dumps([ \
		{"directory": os.getcwd(), "file": f, "arguments": sys.argv[1:at] + ["-c", f]} \
		for f in sys.argv[at + 1:]], indent=1))' \
		$(CC) $(filter-out -MMD -MP,$(std)) $(pkg_cflags) $(CFLAGS) -- $(filter %.c,$^) >$@

.PHONY: clean
clean: ## remove everything that was built
	rm -rf build

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 24

.DEFAULT_GOAL := all
.SECONDARY:
-include $(shell find $(B) -name '*.d' 2>/dev/null)
