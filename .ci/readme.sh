# shellcheck shell=bash
# The program in README.md, as a module outside of the repository.

# readme_program ROOT writes the first Go block of the README that is a program into main.go.
readme_program() {
	awk '/^```go$/ {block = ""; inside = 1; next}
		/^```$/ && inside {inside = 0; if (block ~ /^package main/) {printf "%s", block; exit}}
		inside {block = block $0 "\n"}' "$1/README.md" > main.go
	test -s main.go || { echo "README.md has no program"; exit 1; }
	test -z "$(gofmt -l main.go)" || { echo "the program in README.md needs gofmt"; exit 1; }
}

# readme_module ROOT writes a module with that program into the current folder. It uses the checkout in ROOT.
readme_module() {
	readme_program "$1"
	cat > go.mod <<-MOD
		module example.com/host

		$(grep '^go ' "$1/go.mod")

		require github.com/chronos-go/chronos v0.0.0

		replace github.com/chronos-go/chronos => $1
	MOD
	cp "$1/go.sum" .
}

# starts PROGRAM runs a build of it until its job has greeted, and ends it.
starts() {
	rm -rf data
	starts_again "$1"
}

# starts_again PROGRAM is starts with the data that is there.
starts_again() {
	: > output
	"./$1" > output 2>&1 &
	local pid=$! deadline=$((SECONDS + 120))
	until grep -q ' hello$' output; do
		kill -0 "$pid" 2> /dev/null || { cat output; echo "$1 ended before it ran a job"; exit 1; }
		((SECONDS < deadline)) || { kill -KILL "$pid"; cat output; echo "$1 ran no job"; exit 1; }
		sleep 0.1
	done
	kill -TERM "$pid"
	wait "$pid" || { cat output; echo "$1 did not stop in order"; exit 1; }
	test -d data || { echo "$1 left no data directory"; exit 1; }
	echo "$1: started, ran and stopped"
}
