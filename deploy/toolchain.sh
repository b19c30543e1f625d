#!/bin/sh
# toolchain.sh - the tools that must be newer than Debian's: GCC 16, CMake 4.4 and Node.js 26.
#
#   deploy/toolchain.sh missing gcc|cmake|node...   print those that this system lacks
#   deploy/toolchain.sh install gcc|cmake|node...   get them from conda-forge; needs micromamba
#   deploy/toolchain.sh check-compiler COMMAND...   fail unless this compiler can build Twinring
#
# `install` needs root or sudo. It puts each tool into /opt/twinring-toolchain, and its commands into
# /usr/local/bin. The compiler's command is gcc-16, so the system's default compiler stays.
set -eu

home=/opt/twinring-toolchain
bin=/usr/local/bin

version_needed() { # TOOL
	case $1 in
	gcc) echo 16 ;;
	cmake) echo 4.4 ;;
	node) echo 26 ;;
	*) echo "$0: unknown tool: $1" >&2; exit 2 ;;
	esac
}

# Fuzzing uses clang, which has #embed since version 19.
compiler_fits() { # COMMAND...
	printf '#if __GNUC__ < %s && __clang_major__ < 19\n#error\n#endif\n' "$(version_needed gcc)" |
		"$@" -E -x c - >/dev/null 2>&1
}

is_there() { # TOOL
	if [ "$1" = gcc ]; then
		compiler_fits gcc-16 || compiler_fits "${CC:-cc}"
		return
	fi
	found=$("$1" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1)
	printf '%s\n' "$(version_needed "$1")" "${found:-0}" | sort -CV
}

as_root() {
	if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

fetch() { # TOOL PACKAGE
	version=$(version_needed "$1")
	if ! micromamba=$(command -v micromamba); then
		echo "Twinring needs $1 $version or later. Install it, or install micromamba and run this" >&2
		echo "again: it then comes from conda-forge." >&2
		exit 1
	fi
	echo "  $1 $version from conda-forge, into $home/$1"
	as_root "$micromamba" create --quiet --yes --root-prefix "$home/.mamba" --prefix "$home/$1" \
		--override-channels --channel conda-forge "$2=$version"
	as_root rm -rf "$home/.mamba"
}

# The programs must run without this compiler. So it uses the system's headers and libraries, and
# only programs with sanitizers get the rpath to its own libraries.
install_gcc() {
	machine=$(uname -m)
	fetch gcc "gcc_impl_linux-${machine#x86_}"
	as_root sed -i 's/%{!static:-rpath /%{fsanitize=*:-rpath /' "$home"/gcc/lib/gcc/*/*/specs
	as_root tee "$bin/gcc-16" >/dev/null <<END
#!/bin/sh
exec $home/gcc/bin/$machine-conda-linux-gnu-gcc --sysroot=/ "\$@"
END
	as_root chmod 755 "$bin/gcc-16"
}

# ln refuses to replace a command that the user has installed.
install_tool() { # TOOL
	case $1 in
	gcc) install_gcc ;;
	cmake) fetch cmake cmake && as_root ln -s "$home/cmake/bin/cmake" "$bin" ;;
	node) fetch node nodejs && as_root ln -s "$home/node/bin/node" "$home/node/bin/npm" "$bin" ;;
	esac
}

action=${1:-}
[ $# -eq 0 ] || shift
case $action in
missing)
	missing=
	for tool; do is_there "$tool" || missing="$missing $tool"; done
	echo "${missing# }"
	;;
install) for tool; do is_there "$tool" || install_tool "$tool"; done ;;
check-compiler)
	compiler_fits "$@" && exit
	echo "Twinring needs GCC 16 or later (for fuzzing, clang 19 or later), and '$*' is not that." >&2
	echo "Name one with CC=, or run deploy/install-deps.sh." >&2
	exit 1
	;;
*) echo "usage: $0 missing|install gcc|cmake|node..., or $0 check-compiler COMMAND" >&2; exit 2 ;;
esac
