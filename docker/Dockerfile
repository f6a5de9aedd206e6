# The image of Cloakroom: the server, cloakroom-cli and the libraries that they need, the
# certificate authorities, and nothing else.
# `./dev image` builds it; docs/installation.md says how to run it.

ARG BASE=docker.io/library/debian:trixie-slim
FROM $BASE AS build
WORKDIR /src
# The image keeps to a stable Debian, whose glibc and OpenSSL get security updates, and to its g++.
ENV CLOAKROOM_OLDER_GCC=1
COPY dev ./
COPY .dev .dev
RUN ./dev deps build && apt-get install -y -qq --no-install-recommends ca-certificates \
  python3 redis-tools
COPY . ./
ARG CLOAKROOM_COMMIT
# "release" leaves out the profile-guided optimization, which compiles twice and runs servers.
ARG PRESET=tuned
RUN ./dev build $PRESET cloakroom-server cloakroom-cli
RUN docker/collect.sh /image build/$PRESET/cloakroom-server build/$PRESET/cloakroom-cli \
  && mkdir /data

FROM scratch
COPY --from=build /image /
COPY --from=build --chown=10001:10001 /data /data
ENV PATH=/usr/bin
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 6379 9121
HEALTHCHECK --interval=10s --timeout=6s --start-period=10m \
  CMD ["cloakroom-cli", "-s", "/dev/shm/cloakroom-admin.sock", "ready"]
ENTRYPOINT ["cloakroom-server", "/etc/cloakroom/cloakroom.conf"]
