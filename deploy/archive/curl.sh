#!/bin/sh
# curl.sh FOLDER - builds FOLDER/libcurl.a with only HTTP and HTTPS, from Debian's source package.
# Debian's own library would bring in LDAP, Kerberos and a second TLS library.
set -eu
mkdir -p "$1"
cd "$1"
rm -rf work
mkdir -p work/lists/partial work/parts
cd work

# The system's sources, as those of source packages. apt checks their signatures.
for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
	if ! grep -qs 'debian-archive-keyring\|/debian' "$file"; then continue; fi
	sed 's/^Types:.*/Types: deb-src/; /^deb-src /d; s/^deb /deb-src /' "$file" >"parts/${file##*/}"
done
apt_get() {
	apt-get -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$PWD/parts" \
		-o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD" -o "APT::Sandbox::User=$(id -un)" "$@"
}
{
	apt_get update && apt_get source curl &&
		cmake -S curl-*/ -B objects -DCMAKE_BUILD_TYPE=MinSizeRel -DBUILD_SHARED_LIBS=OFF \
			-DCMAKE_C_FLAGS='-fstack-protector-strong -D_FORTIFY_SOURCE=2' \
			-DCMAKE_POSITION_INDEPENDENT_CODE=ON -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF \
			-DHTTP_ONLY=ON -DCURL_USE_OPENSSL=ON -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=none \
			-DCURL_CA_FALLBACK=ON -DCURL_USE_LIBSSH2=OFF -DCURL_USE_LIBPSL=OFF -DUSE_LIBIDN2=OFF \
			-DUSE_NGHTTP2=OFF -DCURL_ZLIB=OFF -DCURL_BROTLI=OFF -DCURL_ZSTD=OFF \
			-DBUILD_LIBCURL_DOCS=OFF -DBUILD_MISC_DOCS=OFF -DENABLE_MANUAL=OFF &&
		env -u MAKEFLAGS cmake --build objects --parallel "$(nproc)"
} >log 2>&1 || { tail -n 30 log >&2; exit 1; }

cp curl-*/debian/copyright ../copyright
dpkg-parsechangelog -l curl-*/debian/changelog -S Version >../version
cp objects/lib/libcurl*.a ../libcurl.a
cd ..
rm -rf work
