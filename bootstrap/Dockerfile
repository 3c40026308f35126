# Builds the pilot image for the architecture of the container engine. Run it from the root of the repository:
#
#   docker build -f bootstrap/Dockerfile -t registry.example/pilot:0.5.0 .
#
# `--target pooler` builds an image for `pooler.image` instead.

# It needs Rust, a C compiler and the static C library of glibc 2.34 or later.
ARG BUILDER=rust:1.100-bookworm

# It comes first, because Docker without its buildx plugin builds every stage before the target.
FROM debian:13-slim AS pooler
RUN apt-get update && \
    apt-get install -y --no-install-recommends pgbouncer && \
    rm -rf /var/lib/apt/lists/*
USER 65532:65532
ENTRYPOINT ["pgbouncer"]

FROM $BUILDER AS build
WORKDIR /source
COPY . .
# `--target` keeps the static flag away from build scripts and macros. There is no cache mount, because Docker refuses one
# without its buildx plugin.
RUN host=$(rustc -vV | sed -n 's/^host: //p') && \
    RUSTFLAGS="-C target-feature=+crt-static" \
      cargo build --locked --profile dist -p agent --bin pilot --target "$host" --target-dir /build && \
    cp "/build/$host/dist/pilot" /pilot && \
    rm -rf /build

# The same content and settings as `pilot image` writes.
FROM scratch
COPY --from=build /pilot /pilot
USER 65532:65532
ENTRYPOINT ["/pilot"]
