# What `./dev demo` runs: three shards, the example site with sample users, and the console.
#
#   for name in STORE SHOP SUPPORT SITE; do export ${name}_PASSWORD=$(openssl rand -hex 12); done
#   docker compose -f docker/compose.yaml up --build --detach
#   echo "the shop, http://localhost:8080: ana@example.org $SITE_PASSWORD"
#   echo "the console, http://localhost:8081: support $SUPPORT_PASSWORD, admin $STORE_PASSWORD"
#
# If a container dies, the others keep serving. To add a node, copy the lines of `store-6` and its volume, name
# it under `cluster`, and run the `up` above again. Two more nodes make a fourth shard.

x-confined: &confined
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-store: &store
  <<: *confined
  image: cloakroom
  pull_policy: never  # store-1 builds it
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

  store-5:
    <<: *store
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-5",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-5:/data", "secret:/secret:ro"]

  store-6:
    <<: *store
    command: ["--requirepass", "${STORE_PASSWORD}", "--maxmemory", "256mb", "--cluster-enabled", "yes",
              "--cluster-secret-file", "/secret/cluster", "--cluster-announce-hostname", "store-6",
              "--cluster-join", "store-1:16379", "store-2:16379"]
    volumes: ["store-6:/data", "secret:/secret:ro"]

  cluster:  # creates the cluster if needed, makes every node report the master role, and exits
    <<: *store
    restart: "no"
    networks: [default]  # without the `store` alias that clients use
    depends_on: [store-1]
    healthcheck: {disable: true}
    entrypoint: ["cloakroom-cli", "cluster", "apply", "--role", "master"]
    command: &nodes ["store-1", "store-2", "store-3", "store-4", "store-5", "store-6"]

  secret:  # generates the cluster secret if needed, and exits
    <<: *confined
    restart: "no"
    image: debian:trixie-slim
    network_mode: none
    cap_add: [CHOWN]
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

  seed:  # creates the accounts and sample users, and exits
    <<: *confined
    restart: "no"
    image: cloakroom-site
    pull_policy: never
    build: {context: .., dockerfile: client/examples/shop/Dockerfile}
    entrypoint: ["python3", "seed.py"]
    command: *nodes
    environment:
      STORE_PASSWORD: ${STORE_PASSWORD}
      SHOP_PASSWORD: ${SHOP_PASSWORD:?set it, as the top of this file says}
      SUPPORT_PASSWORD: ${SUPPORT_PASSWORD:?set it, as the top of this file says}
      SITE_PASSWORD: ${SITE_PASSWORD:?set it, as the top of this file says}
    depends_on:
      cluster: {condition: service_completed_successfully}

  site:
    <<: *confined
    image: cloakroom-site
    pull_policy: never  # seed builds it
    command: *nodes
    environment:
      STORE_USER: shop
      STORE_PASSWORD: ${SHOP_PASSWORD}
    ports: ["127.0.0.1:8080:8080"]
    depends_on:
      seed: {condition: service_completed_successfully}

  console:  # its proxy is Docker's, which has no TLS: publish the port on loopback only
    <<: *confined
    image: cloakroom
    pull_policy: never
    healthcheck: {disable: true}
    entrypoint: ["cloakroom-cli", "-h", "store", "--user", "support", "console"]
    command: ["--listen", "0.0.0.0:8081", "--behind-proxy"]
    environment:
      REDISCLI_AUTH: ${SUPPORT_PASSWORD}  # to discover the other nodes
    ports: ["127.0.0.1:8081:8081"]
    depends_on:
      seed: {condition: service_completed_successfully}

volumes:
  store-1:
  store-2:
  store-3:
  store-4:
  store-5:
  store-6:
  secret:
