# A cluster of four nodes, which make two shards, and a small login site:
#
#   export STORE_PASSWORD=$(openssl rand -hex 16) SITE_PASSWORD=$(openssl rand -hex 8)
#   docker compose -f docker/compose.yaml up --build --detach
#   echo "user ana, password $SITE_PASSWORD, at http://localhost:8080"
#
# This shows the nodes and shards:
#
#   docker compose -f docker/compose.yaml exec store-1 cloakroom-cli cluster status
#
# If a container dies, the others go on. To add a node, copy the lines of `store-4` and its volume, name
# it under `cluster`, and run the `up` above again. Two more nodes make a third shard.

x-store: &store
  image: cloakroom
  pull_policy: never  # store-1 builds it
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    REDISCLI_AUTH: ${STORE_PASSWORD:?set it, as the top of this file says}  # for cloakroom-cli
  networks: {default: {aliases: [store]}}  # any node will do for a client
  depends_on:
    secret: {condition: service_completed_successfully}

services:
  store-1:
    <<: *store
    build: {context: .., dockerfile: docker/Dockerfile}
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-1",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-1:/data", "secret:/secret:ro"]

  store-2:
    <<: *store
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-2",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-2:/data", "secret:/secret:ro"]

  store-3:
    <<: *store
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-3",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-3:/data", "secret:/secret:ro"]

  store-4:
    <<: *store
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-4",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-4:/data", "secret:/secret:ro"]

  cluster:  # founds the cluster when there is none, has each node call itself a master, and ends
    <<: *store
    restart: "no"
    networks: [default]  # it is no `store` for clients
    depends_on: [store-1]
    healthcheck: {disable: true}
    entrypoint: ["cloakroom-cli", "cluster", "apply", "--role", "master"]
    command: ["store-1", "store-2", "store-3", "store-4"]

  secret:  # makes the secret of the cluster when there is none, and ends
    image: debian:bookworm-slim
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    cap_add: [CHOWN]
    security_opt: ["no-new-privileges:true"]
    volumes: ["secret:/secret"]
    command:
      - sh
      - -ec
      - |
        cd /secret
        if [ -e cluster ]; then exit; fi
        umask 077
        rm -f next
        head -c 32 /dev/urandom | base64 >next
        chown 10001 next  # the user of the stores
        mv next cluster

  site:
    image: cloakroom-site
    build: site
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      STORE_HOST: store
      STORE_PASSWORD: ${STORE_PASSWORD}
      SITE_PASSWORD: ${SITE_PASSWORD:?set it, as the top of this file says}
    ports: ["127.0.0.1:8080:8080"]
    depends_on:
      cluster: {condition: service_completed_successfully}

volumes:
  store-1:
  store-2:
  store-3:
  store-4:
  secret:
