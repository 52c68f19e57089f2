# Three servers and a coordinator in containers. One coordinator is enough: if this
# machine fails, all containers do.
#
#   docker compose -f deploy/compose.yaml up
#   docker compose -f deploy/compose.yaml exec coordinator whale put greeting hello
#
# Docker lets every user of a Linux host reach every port of its containers, published or
# not. So the cluster requires tokens, which its first start creates. It has no TLS.
#
# Programs that use the cluster run in containers that join the network `deploy_whale`, with
# WHALE_CLUSTER and WHALE_ALLOW_PLAINTEXT as below, and with the token that this prints:
#
#   docker compose -f deploy/compose.yaml exec coordinator cat /var/lib/whale/access/read-write.token
#
# A page that shows the cluster is at http://127.0.0.1:7409/.
x-environment: &environment
  WHALE_CLUSTER: coordinator:7400
  WHALE_COORDINATOR: coordinator:7400
  WHALE_ALLOW_PLAINTEXT: "true"

x-whale: &whale
  image: whale
  networks: [whale]
  environment:
    <<: *environment
    # A server that starts before this file exists exits, and is restarted.
    WHALE_TOKEN_FILE: /var/lib/coordinator/access/server.token
  restart: unless-stopped
  stop_grace_period: 30s
  depends_on: [coordinator]

services:
  coordinator:
    <<: *whale
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    environment:
      <<: *environment
      WHALE_TOKEN_FILE: /var/lib/whale/access/admin.token # for `docker compose exec`
    entrypoint:
      - sh
      - -ec
      - |
        access=/var/lib/whale/access
        if [ ! -d $$access ]; then
          rm -rf $$access.new
          mkdir -m 700 $$access.new
          for role in admin server read-write read-only; do
            openssl rand -hex 24 >$$access.new/$$role.token
            echo "$$role $$(cat $$access.new/$$role.token) # $$role" >>$$access.new/tokens
          done
          # A cluster that was formed without tokens has programs that present none.
          if [ -e /var/lib/whale/state ]; then touch $$access.new/not-required; fi
          sync $$access.new/* $$access.new
          mv $$access.new $$access
        fi
        if [ -e $$access/not-required ]; then
          echo "Every user of this host may administer this cluster. To require tokens, remove $$access/not-required and restart." >&2
        else
          export WHALE_TOKENS=$$access/tokens
        fi
        exec whale "$$@"
      - entrypoint
    command: coordinator --store file:/var/lib/whale --host 0.0.0.0 --http-host 0.0.0.0 --http-port 7409
    depends_on: []
    ports: ["127.0.0.1:7409:7409"]
    volumes: [coordinator:/var/lib/whale]
  server-1:
    <<: *whale
    command: serve --id 1 --dir /var/lib/whale --fabric-advertise server-1
    volumes: [server-1:/var/lib/whale, "coordinator:/var/lib/coordinator:ro"]
  server-2:
    <<: *whale
    command: serve --id 2 --dir /var/lib/whale --fabric-advertise server-2
    volumes: [server-2:/var/lib/whale, "coordinator:/var/lib/coordinator:ro"]
  server-3:
    <<: *whale
    command: serve --id 3 --dir /var/lib/whale --fabric-advertise server-3
    volumes: [server-3:/var/lib/whale, "coordinator:/var/lib/coordinator:ro"]

networks:
  whale: {}

volumes:
  coordinator: {}
  server-1: {}
  server-2: {}
  server-3: {}
