# The container image, from a clone:
#
#   docker build -t warrenmq/warren .
#   docker build -t warrenmq/warren:noshell --target noshell .
#
# tools/release makes the files, the same as in a release.
FROM golang:1.26 AS build
ENV GOTOOLCHAIN=auto
WORKDIR /src
COPY . .
RUN go -C tools/release run . --layers --only "linux/$(go env GOARCH)" --out /tmp/layers && \
    mkdir /tmp/warren /tmp/shell && tar -xpf /tmp/layers/warren.tar -C /tmp/warren && tar -xpf /tmp/layers/shell.tar -C /tmp/shell

FROM scratch AS noshell
COPY --from=build /tmp/warren/ /
USER 10001:10001
WORKDIR /var/lib/warren
ENV PATH=/usr/local/bin:/usr/bin WARREN_CONFIG=/etc/warren/warren.toml WARREN_IMAGE=1
EXPOSE 15671/tcp 15672/tcp 15692/tcp 5671/tcp 5672/tcp
VOLUME /var/lib/warren
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=30s --timeout=10s --start-period=1m0s --retries=3 CMD ["/usr/bin/warren","ctl","--quiet","ping"]
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]
CMD ["serve"]

FROM noshell
COPY --from=build /tmp/shell/ /
# The broker takes its volumes over, and then leaves root.
USER 0:0
