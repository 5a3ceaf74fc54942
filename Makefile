# The commands of this project. `make run` and `make test` work on a fresh Debian 12 or 13 with git, make, GCC 16 and CMake 4.4,
# as root. The linters and the other suites also need Node.js 26.
.PHONY: help build dev run install package image package-arm64 package-clients test test-ci check format bench test-sanitize test-full test-parts fuzz sim-long soak clean
MAKEFLAGS += --no-print-directory

# The presets read two variables. WERROR=ON turns warnings into errors. PORTABLE=ON links a program that runs on other systems too, which
# needs Debian 12. These targets make, test or measure the program that is shipped.
ifneq ($(filter package image bench test-ci test-full,$(MAKECMDGOALS)),)
export PORTABLE = ON
endif

help:
	@echo "make build          build/release/quorate and quorate-drivers"
	@echo "make dev            the fastest build, in build/dev, and compile_commands.json for editors; TARGET=wal_test: one target"
	@echo "make run            build, then a three-node cluster on this machine that serves etcd, ZooKeeper, Consul and DNS"
	@echo "make install        the program, its manual page, completions and the C++ library, below /usr/local or PREFIX"
	@echo "make package        Debian packages, a tar file of the programs, and checksums, in build/packages"
	@echo "make image          the container images, in build/packages; needs no docker"
	@echo "make package-arm64  cross-build the packages and the images for arm64, in build/packages/arm64"
	@echo "make package-clients  the packages of the Python, Go and Java libraries, in build/packages/clients"
	@echo "make test           unit tests, some seeds, and real processes for the main features (docs/dev/testing.md)"
	@echo "make test-ci        the other suites, the seeded bugs, and lint of all new code; CI runs it after make test"
	@echo "make check          format, layers, purity, sizes, lint of what changed: before each commit"
	@echo "make format         rewrite the sources in the house format"
	@echo "make bench          Quorate and etcd, and the three protocols, side by side; writes docs/dev/measurements.md"
	@echo "make test-sanitize  unit tests and real processes under asan+ubsan and under tsan; PART=name: one part"
	@echo "make fuzz           hostile bytes for every decoder until Ctrl-C; FUZZ_SECONDS=600 make fuzz: so long for each"
	@echo "make sim-long       the simulator until Ctrl-C; a report in build/sim-long, and failure if a rare branch was never reached"
	@echo "make soak           five nodes under all clients and faults for two hours; SECONDS=600 make soak: for that long"
	@echo "make test-full      the whole matrices: many seeds, every bug searched for, long crash loops; PART=name: one part"
	@echo "make test-parts     list the parts of test-full and test-sanitize"

packages-%:
	@tools/install-packages $*

# Huge pages save the compiler the tenth of its time that it spends in page faults.
build: packages-build
	@cmake --preset release $(CMAKE_OPTIONS) >build/configure.log || { cat build/configure.log; exit 1; }
	@GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C build/release programs

dev: packages-build packages-dev packages-test
	@cmake --preset dev >build/configure-dev.log || { cat build/configure-dev.log; exit 1; }
	@tools/compile-database build/dev >compile_commands.json
	@GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C build/dev quorate_protoc $(or $(TARGET),quorate)

run: build
	@build/release/quorate local --all-protocols

PREFIX ?= /usr/local
install: build
	@ninja -C build/release quorate_installed
	@cmake --install build/release --prefix $(PREFIX)

package: build
	@ninja -C build/release quorate_installed
	@tools/make-packages

image: build packages-image
	@tools/make-image

package-arm64: packages-build packages-arm64
	@cmake --preset arm64 >build/configure-arm64.log || { cat build/configure-arm64.log; exit 1; }
	@GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ninja -C build/arm64 quorate_installed
	@tools/make-packages build/arm64 build/packages/arm64
	@tools/make-image build/arm64 build/packages/arm64/quorate-image.tar

package-clients: packages-client-packages
	@tools/make-client-packages

test-ci test-full test-sanitize: packages-zookeeper packages-zookeeper-clients
test-ci test-full bench: packages-clients
test-full: packages-client-packages packages-arm64
test-full: packages-zookeeper-users packages-zookeeper-3.9 packages-chdb
test-ci test-full test-sanitize bench: packages-consul
test-ci test-full test-sanitize bench: packages-dns
test-full: packages-frameworks
test-full: packages-consul-users packages-consul-acl-users packages-traefik packages-resolvers packages-file-systems

test: packages-build packages-test packages-databases packages-peers
	@tools/run-tests

test-ci: packages-build packages-test packages-databases packages-check packages-browser packages-npm packages-peers packages-image
	@tools/run-tests --ci $(PART)

test-full: packages-build packages-test packages-databases packages-fuzz packages-check packages-browser packages-npm packages-peers packages-image
	@QUORATE_SECONDS=$(or $(SECONDS),300) tools/run-tests --full $(PART)

test-ci test-full: packages-monitoring packages-newest-peers
test-full: packages-kubernetes packages-lab packages-valgrind

test-sanitize: packages-build packages-test packages-databases packages-npm packages-peers
	@tools/run-tests --sanitize $(PART)

test-parts:
	@tools/run-tests --list

check: packages-build packages-check packages-npm
	@tools/check

format: packages-check
	@git ls-files 'src/*.h' 'src/*.cc' 'tests/*.cc' 'bench/*.cc' | xargs clang-format-16 -i

bench: build packages-newest-peers packages-failures packages-etcd-libraries
	@ninja -C build/release echo_server conformance_driver
	@bench/sustained.py
	@tools/run-bench
	@bench/protocols.py
	@bench/locks.py
	@bench/partitions.py
	@tests/conformance/lock_rates.py
	@tests/conformance/service_times.py
	@bench/libraries.py
	@bench/zookeeper.py
	@bench/consul.py
	@bench/discovery.py
	@bench/dns.py
	@bench/spaces.py
	@bench/cross_space.py
	@bench/sites.py
	@bench/round_trips.py
	@bench/scale.py
	@bench/cores.py
	@bench/floods.py floods
	@bench/bulk.py
	@bench/turns.py
	@bench/undo.py
	@bench/failures.py --write
	@bench/summary.py

fuzz: packages-build packages-fuzz
	@tools/fuzz $(if $(FUZZ_SECONDS),--seconds $(FUZZ_SECONDS))

# SIM_PROTOCOL=zab make sim-long: one protocol; Ctrl-C ends it, and it says what it did.
sim-long: packages-build packages-test
	@tools/sim-long

soak: build packages-test packages-databases packages-peers
	@QUORATE_SECONDS=$(or $(SECONDS),7200) tests/soak/soak_test.py

clean:
	@rm -rf build/release build/dev build/debug build/asan build/tsan build/bugs build/fuzz
