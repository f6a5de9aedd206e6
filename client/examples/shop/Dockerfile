# The example site. Its context is the root of the repository, which has the package `cloakroom`.
ARG BASE=docker.io/library/debian:trixie-slim
FROM $BASE
RUN apt-get update \
  && apt-get install -y --no-install-recommends python3-redis python3-flask python3-flaskext.wtf \
    python3-argon2 python3-waitress \
  && rm -rf /var/lib/apt/lists/*
COPY client/examples/shop /site
COPY client/python/cloakroom /site/cloakroom
WORKDIR /site
USER nobody
EXPOSE 8080
ENTRYPOINT ["python3", "site.py", "--bind", "0.0.0.0"]
