# Two images; Docker takes the same commands with `-f Containerfile`.
#
#   podman build -t conclave .                             the server and the command, on Debian
#   podman run -p 127.0.0.1:2379:2379 -e CONCLAVE_TRUST_NETWORK=true -v conclave:/var/lib/conclave conclave --name a
#   podman run --entrypoint conclave conclave --endpoints HOST:2379 status
#
#   podman build -t conclave-dev --target development .    Debian 12 with everything that build and tests need
#   podman run -it -v .:/conclave conclave-dev make test
#
# To the server, the container's host is another machine. So the example trusts the network, and publishes the port only
# on the host's loopback address.
#
# To build the first image without compiling, give the folder of an unpacked release tarball as the context.
# Docker needs BuildKit for that, because its older builder runs every stage: put DOCKER_BUILDKIT=1 before the command.
#
#   podman build -t conclave -f Containerfile --build-arg PROGRAMS=prebuilt FOLDER
#
# The build arguments VERSION, REVISION and SOURCE fill the image's labels of the same names.

# The stage that supplies the programs: compiled or prebuilt.
ARG PROGRAMS=compiled

FROM debian:12 AS packages
WORKDIR /conclave
RUN apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git make
# Podman finds this image only if its unqualified-search-registries has Docker Hub.
COPY --from=mambaorg/micromamba /bin/micromamba /usr/local/bin/
COPY scripts/setup.sh scripts/toolchain.sh scripts/
ENV PATH=/opt/conclave-tools/bin:$PATH
RUN scripts/toolchain.sh && scripts/setup.sh build

FROM packages AS development
# The tests' etcd is unpacked into the mounted tree by `make test-all`.
RUN scripts/setup.sh test && rm -r build && git config --system --add safe.directory /conclave
CMD ["bash"]

FROM packages AS compiled
COPY . .
RUN make dist && mkdir programs && tar -C programs --strip-components=1 -xzf build-dist/conclave-*.tar.gz

# Docker without BuildKit builds every stage, so this one must also work in a checkout, which has no programs.
FROM scratch AS prebuilt
COPY . /conclave/programs/

# The default is repeated here, because buildah 1.28 overlooks that of ARG when it decides which stages to build.
FROM ${PROGRAMS:-compiled} AS programs

FROM debian:12-slim AS image
COPY --from=programs /conclave/programs/conclaved /conclave/programs/conclave /usr/bin/
COPY --from=programs /conclave/programs/LICENSE /conclave/programs/licenses /usr/share/doc/conclave/
# Kubernetes can verify runAsNonRoot only for a numeric user. The ids must stay 999, because existing volumes belong to them.
RUN groupadd --system --gid 999 conclave && \
    useradd --system --uid 999 --gid 999 --create-home --home-dir /var/lib/conclave conclave
USER 999:999
VOLUME /var/lib/conclave
# These settings rank below every flag and variable that the user gives.
ENV CONCLAVE_DEFAULT_DATA_DIR=/var/lib/conclave/data CONCLAVE_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
# In the image, only loopback counts as the server's own machine.
ENV CONCLAVE_IN_IMAGE=true
EXPOSE 2379 2380
ENTRYPOINT ["conclaved"]
ARG VERSION=""
ARG REVISION=""
ARG SOURCE=""
LABEL org.opencontainers.image.title="Conclave" \
      org.opencontainers.image.description="Locks, elections, semaphores and a service registry, on a server with etcd's v3 API" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.source="${SOURCE}"
