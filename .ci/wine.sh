# shellcheck shell=bash
# Go programs for Windows under Debian's wine.

# start_wine DIR sets wine up in DIR. Build the programs with -overlay DIR/overlay.json.
start_wine() {
	local dir=$1 goroot files sockets
	export WINEPREFIX=$dir/prefix WINEDEBUG=-all WINEDLLOVERRIDES="mscoree,mshtml=" # without .NET and a browser
	# The server must not end between two tests. The next would start it again, and go test would wait for its output to end.
	mkdir "$WINEPREFIX"
	wineserver -p
	wineboot --init

	# Go takes its random numbers from a library that wine 8 lacks.
	cat > "$dir/random.c" <<-'C'
		#include <windows.h>
		BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
		__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T size) { return SystemFunction036(data, (ULONG)size); }
	C
	x86_64-w64-mingw32-gcc -shared -o "$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll" "$dir/random.c" -ladvapi32

	# wine lacks the call with which os.RemoveAll deletes. Go has a switch for the way of older Windows.
	goroot=$(go env GOROOT)
	files=$goroot/src/internal/syscall/windows/at_windows.go
	sed 's/^var TestDeleteatFallback bool$/& = true/' "$files" > "$dir/at_windows.go"
	# It also lacks one of the two options that Go sets on each UDP socket. Go sets the other one twice instead.
	sockets=$goroot/src/net/fd_windows.go
	sed 's/windows\.SIO_UDP_NETRESET/syscall.SIO_UDP_CONNRESET/' "$sockets" > "$dir/fd_windows.go"
	printf '{"Replace": {"%s": "%s", "%s": "%s"}}\n' "$files" "$dir/at_windows.go" "$sockets" "$dir/fd_windows.go" > "$dir/overlay.json"
}

# stop_wine DIR ends the server that start_wine has started there, and no other.
stop_wine() {
	[ -d "$1/prefix" ] || return 0
	WINEPREFIX=$1/prefix wineserver -k || true
	WINEPREFIX=$1/prefix wineserver -w
}
