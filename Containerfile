# Two images; Docker takes the same commands with `-f Containerfile`.
#
#   podman build -t conclave .                             the server and the command, on Debian
#   podman run -p 127.0.0.1:2379:2379 -v conclave:/var/lib/conclave conclave --name a
#
#   podman build -t conclave-dev --target development .    Debian 12 with everything that build and tests need
#   podman run -it -v .:/conclave conclave-dev make test

FROM debian:12 AS packages
WORKDIR /conclave
RUN apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git make
COPY scripts/setup.sh scripts/
RUN scripts/setup.sh build

FROM packages AS development
# The tests' etcd is unpacked into the mounted tree by `make test-all`.
RUN scripts/setup.sh test && rm -r build && git config --system --add safe.directory /conclave
CMD ["bash"]

FROM packages AS programs
COPY . .
RUN make dist && mkdir programs && tar -C programs --strip-components=1 -xzf build-dist/conclave-*.tar.gz

FROM debian:12-slim
COPY --from=programs /conclave/programs/conclaved /conclave/programs/conclave /usr/bin/
COPY --from=programs /conclave/programs/LICENSE /conclave/programs/licenses /usr/share/doc/conclave/
RUN useradd --system --create-home --home-dir /var/lib/conclave conclave
USER conclave
VOLUME /var/lib/conclave
# Flags win over variables. Clients on the host reach the published port as localhost, which is what is advertised.
# The image is closed to web pages by ETCD_CORS, so that a variable with either prefix can open it.
ENV CONCLAVE_DATA_DIR=/var/lib/conclave/data CONCLAVE_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 ETCD_CORS=none
EXPOSE 2379 2380
ENTRYPOINT ["conclaved"]
