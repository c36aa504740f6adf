# The playground as an image. docs/start.md has the commands that build and run it.
ARG BASE=docker.io/library/debian:13-slim

FROM ${BASE} AS base
RUN apt-get update \
 && apt-get install -y --no-install-recommends python3 tini \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --create-home --uid 1000 --shell /bin/bash sns
ENV LANG=C.UTF-8

# The compilers. The development container is this stage, with your checkout mounted.
FROM base AS tools
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates cargo gcc git libc6-dev make python3-venv rustc \
 && rm -rf /var/lib/apt/lists/*

FROM tools AS build
WORKDIR /opt/tinysns
# The consensus member comes first, so that a change in Python does not compile it again.
COPY .cargo .cargo
COPY native native
COPY scripts/releases scripts/releases
COPY scripts/compile_member scripts/
RUN mkdir src && scripts/compile_member && rm -rf native/target
COPY . .
# scripts/setup installs the locked libraries, and only links to the sources. The last stage has no sources.
RUN scripts/setup play \
 && build/play/bin/uv pip install --python build/play --no-deps --no-build-isolation --compile-bytecode . \
 && build/play/bin/uv pip uninstall --python build/play pip setuptools uv

FROM base AS playground
COPY --from=build /opt/tinysns/build/play /opt/tinysns/build/play
ENV PATH=/opt/tinysns/build/play/bin:$PATH
USER 1000:1000
WORKDIR /home/sns
# tini is PID 1. It passes signals on, and reaps the masters whose slaves were killed.
ENTRYPOINT ["tini", "--"]
CMD ["sns", "play", "--in-container"]
