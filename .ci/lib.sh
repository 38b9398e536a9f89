# shellcheck shell=bash
# What .ci/run and .ci/nightly share. A section NAME is the function section_NAME of the script.

# "make vet" runs all analyzers, so go test need not run some of them again.
export GOFLAGS="${GOFLAGS:-} -buildvcs=false -vet=off"
unset CHRONOS_LONG_TESTS # the make targets that need it set it

work=$(mktemp -d)
: > "$work/summary"
background=() # the process groups of the sections that run beside others

finish() {
	local code=$? group
	for group in "${background[@]}"; do kill -- "-$group" 2> /dev/null || true; done
	printf '\n=== summary\n'
	cat "$work/summary"
	rm -rf "$work"
	if [ "$code" -eq 0 ]; then
		echo "all of it passed in $SECONDS s"
	else
		echo "FAILED after $SECONDS s${repeat:+; $repeat}"
	fi
}

# begin NAME... checks the names of sections, and prepares the machine.
begin() {
	local name
	for name; do
		declare -F "section_$name" > /dev/null && continue
		echo "no such section: $name; choose from: $(compgen -A function section_ | sed 's/^section_//' | xargs)" >&2
		rm -rf "$work"
		exit 2
	done
	trap finish EXIT
	trap 'exit 130' INT TERM
	section packages
	# A test whose program is installed, or should be by now, must not skip itself.
	if can_install || { has_postgres && has_mariadb && command -v redis-server > /dev/null; }; then export CHRONOS_DATABASES=required; fi
	if has_chromium; then export CHRONOS_BROWSER=required; fi
	if has_nginx; then export CHRONOS_NGINX=required; fi
}

# section NAME runs a section, notes its time, and returns its exit code. Do not call it in a
# condition or before ||, where bash ignores "set -e" in everything that the section runs.
section() {
	local began=$SECONDS code result=ok options=$-
	printf '\n=== %s\n' "$1"
	set +e
	(
		set -e
		"section_$1"
	)
	code=$?
	[[ $options != *e* ]] || set -e
	[ "$code" -eq 0 ] || result=FAILED
	printf '%5d s  %-6s  %s\n' $((SECONDS - began)) "$result" "$1" | tee -a "$work/summary"
	return "$code"
}

# sections NAME... runs sections until one fails.
sections() {
	local name
	for name; do section "$name"; done
}

# all_sections NAME... runs sections, also after a failure. A later "passed" tells the result.
all_sections() {
	set +e
	sections "$@"
	set -e
}

# passed reports whether no section has failed.
passed() { ! grep -q FAILED "$work/summary"; }

# beside NAME... starts sections in the background, in a process group of their own. Those of a second call
# run at the same time.
beside() {
	set -m
	sections "$@" > "$work/background${#background[@]}.log" 2>&1 < /dev/null &
	background+=($!)
	set +m
}

# rejoin waits for the sections in the background, prints their output, and fails if any section has
# failed. It lets them end, because a campaign that is killed leaves its volumes mounted.
rejoin() {
	local code=0 i
	for i in "${!background[@]}"; do
		wait "${background[i]}" || code=$?
		cat "$work/background$i.log"
	done
	background=()
	[ "$code" -eq 0 ] && passed
}

# compiling COMMAND... runs a command that only compiles or analyzes, with fewer garbage collections.
compiling() { GOGC=400 GOMEMLIMIT=3GiB "$@"; }

has_chromium() { [ -x /usr/lib/chromium/chromium-headless-shell ] || command -v chromium > /dev/null; }
has_nginx() { command -v nginx > /dev/null || [ -x /usr/sbin/nginx ]; }
has_postgres() { compgen -G '/usr/lib/postgresql/*/bin/initdb' > /dev/null || command -v initdb > /dev/null; }
has_mariadb() { command -v mariadbd > /dev/null || [ -x /usr/sbin/mariadbd ]; }
can_install() { [ "$(id -u)" -eq 0 ] && command -v apt-get > /dev/null; }

# install_packages PACKAGE... starts none of their services, because each test starts a server of its own. A machine
# that has a policy for services keeps it.
install_packages() (
	policy=/usr/sbin/policy-rc.d
	if [ ! -e "$policy" ]; then
		trap 'rm -f "$policy"' EXIT
		printf '#!/bin/sh\nexit 101\n' > "$policy"
		chmod +x "$policy"
	fi
	apt-get update -qq
	RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" > /dev/null
)

# Installs the Debian packages that are missing. Without root, the tests that need them are skipped,
# and say so.
section_packages() {
	local missing=()
	command -v make > /dev/null || missing+=(make)
	command -v git > /dev/null || missing+=(git)                   # for the last release, in upgrades
	command -v gcc > /dev/null || missing+=(gcc libc6-dev)         # for the race detector
	command -v protoc > /dev/null || missing+=(protobuf-compiler)  # for the generated code
	command -v mkfs.ext4 > /dev/null || missing+=(e2fsprogs)       # for the disks that campaigns break
	command -v losetup > /dev/null || missing+=(mount)             # the same
	command -v curl > /dev/null || missing+=(curl)                 # for the commands of docs/http.md
	command -v promtool > /dev/null || missing+=(prometheus)       # for the tests of the alerting rules, and the week
	has_nginx || missing+=(nginx-light)                            # in front of the API, and to receive webhooks
	command -v age > /dev/null || missing+=(age)                   # to decrypt a backup
	has_postgres || missing+=(postgresql)                          # for the outbox, and for River
	has_mariadb || missing+=(mariadb-server)                       # for the outbox
	command -v redis-server > /dev/null || missing+=(redis-server) # for asynq
	# For the tests of the dashboard, which take longer in the whole browser.
	command -v chromium-headless-shell > /dev/null || missing+=(chromium-headless-shell)
	if [ ${#missing[@]} -eq 0 ]; then
		echo "nothing is missing"
	elif can_install; then
		echo "installing ${missing[*]}"
		# apt uses one core at most, so Go fills its cache meanwhile. Later sections report its errors.
		if command -v gcc > /dev/null; then compiling go build ./... > /dev/null 2>&1 & fi
		install_packages "${missing[@]}"
		wait
	else
		echo "missing, and not installed: ${missing[*]}"
	fi
	go version
	nproc
}
