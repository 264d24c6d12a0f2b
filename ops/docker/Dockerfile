# One node of hutch. Build from the root of the checkout:  docker build -f ops/docker/Dockerfile -t hutch .
FROM docker.io/oven/bun:1.5.0-slim AS build
WORKDIR /hutch
COPY package.json bun.lock bunfig.toml ./
RUN bun install --frozen-lockfile
COPY . .
RUN bun run build:executable

FROM docker.io/library/debian:12-slim
RUN groupadd --gid 10001 hutch \
 && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin hutch \
 && install --directory --owner=hutch --group=hutch --mode=0700 /var/lib/hutch
COPY --from=build /hutch/dist/hutch /usr/local/bin/hutch
COPY LICENSE /usr/local/share/doc/hutch/LICENSE
USER 10001:10001
WORKDIR /var/lib/hutch
# The directory of CMD, for a command that replaces it and names none. It is relative, so it follows --workdir.
ENV HUTCH_IMAGE_DATA_DIR=node
VOLUME ["/var/lib/hutch"]
EXPOSE 7001/tcp 7101/tcp 7101/udp
# SIGTERM: not ready, drained, flushed, exit 0.
STOPSIGNAL SIGTERM
# Asks where the configuration in the environment says that the node listens. Under TLS it needs HUTCH_CA.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 CMD ["/usr/local/bin/hutch", "health"]
ENTRYPOINT ["/usr/local/bin/hutch"]
CMD ["serve", "--data-dir", "/var/lib/hutch/node"]
