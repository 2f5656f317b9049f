# An image with `store-admin`, which is the entry point, and `broker`. From the root of the repository:
#   docker build -f tools/deploy/Dockerfile --build-arg COMMIT=$(git rev-parse --short=12 HEAD) -t tabularaft .
#
# The image is for the architecture of the machine that builds it, x86-64 or 64-bit ARM. For both at once, add
# `--platform linux/amd64,linux/arm64`; the other architecture is compiled under emulation, unless the builder has a node of
# that architecture. On a machine with 4 GB of memory, build one architecture and add `--build-arg JOBS=1`.

FROM rust:1.90-bookworm AS build
ARG COMMIT=""
ARG JOBS=default
WORKDIR /source
COPY . .
RUN TABULARAFT_COMMIT="$COMMIT" cargo build --release --locked --jobs "$JOBS" --package store-admin --package tabularaft-broker

FROM debian:bookworm-slim
ARG COMMIT=""
LABEL org.opencontainers.image.title="Tabularaft" \
      org.opencontainers.image.licenses="MIT OR Apache-2.0" \
      org.opencontainers.image.revision="$COMMIT"
COPY --from=build /source/target/release/store-admin /source/target/release/broker /usr/local/bin/
# The authorities for backups to S3.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
RUN install --directory --owner 10001 --group 10001 --mode 0700 /data
USER 10001:10001
VOLUME /data
# `store-admin restore` copies a backup from S3 or from a pipe there, also if the root is read-only.
ENV TMPDIR=/data
EXPOSE 7100 7180
STOPSIGNAL SIGTERM
# Without --require-ready, so that a lost quorum restarts nothing. It takes the secret from STORE_SECRET_FILE, as the node does.
HEALTHCHECK --start-period=5m CMD ["store-admin", "cluster", "status"]
ENTRYPOINT ["store-admin"]
CMD ["--help"]
