# The proxy, the agent and twinringctl in one image. From the top of the source:
#   docker build -f deploy/container/Dockerfile -t twinring .      (podman: with --format docker)
#   docker run -p 11211:11211 -e TWINRING_SERVERS="10.0.0.1:11211 10.0.0.2:11211" twinring
# entry.sh says how else it can be configured.
FROM debian:bookworm-slim AS build
WORKDIR /src
# For GCC 16 and CMake 4.4, which Debian does not have.
COPY --from=mambaorg/micromamba:2.9.0 /bin/micromamba /usr/local/bin/
COPY deploy/install-deps.sh deploy/install-packages.sh deploy/toolchain.sh deploy/
RUN deploy/install-deps.sh deb
COPY . .
RUN make deb

# Only for a release, with --target archive.
FROM build AS archive
RUN make -j"$(nproc)" archive

FROM debian:bookworm-slim
# The number is for Kubernetes' runAsNonRoot, which does not take a name.
RUN useradd --system --user-group --uid 800 --home-dir /run/twinring --no-create-home \
	--shell /usr/sbin/nologin twinring
RUN --mount=type=bind,from=build,source=/src/build/deb,target=/deb \
	apt-get update -qq && \
	apt-get install -y -qq --no-install-recommends systemd-standalone-sysusers ca-certificates && \
	apt-get install -y -qq --no-install-recommends /deb/twinring-proxy_*.deb \
		/deb/twinring-agent_*.deb /deb/twinringctl_*.deb && \
	for name in nutcracker mcrouter dynomite; do ln -s /usr/bin/twinring-proxy /usr/local/bin/$name; done && \
	rm -rf /var/lib/apt/lists/* && \
	install -d -o twinring -g twinring /run/twinring /var/lib/twinring-proxy /var/lib/twinring
COPY deploy/container/entry.sh /usr/local/bin/twinring-entry
# For the agent's lists of keys. This folder can be written also where the root is read-only.
ENV TMPDIR=/var/lib/twinring
USER 800:800
EXPOSE 11211 6379 9150 9151
HEALTHCHECK --interval=10s --timeout=3s --start-period=10s CMD ["twinring-entry", "health"]
ENTRYPOINT ["twinring-entry"]
