# Three nodes on one machine. Each has its own anonymous volume, which Compose hands to the container
# that replaces it, and which "docker compose down" abandons. The next start then restores the newest backup.
#
#   export CHRONOS_SECRETS=$(openssl rand -base64 32)
#   docker compose up --build
services:
  chronos:
    build:
      context: ../..
      dockerfile: examples/kubernetes/Dockerfile
    deploy:
      replicas: 3
    restart: unless-stopped
    stop_grace_period: 30s
    environment:
      CHRONOS_PEERS: chronos:7946 # the name of a service has the address of each replica
      CHRONOS_SECRETS: ${CHRONOS_SECRETS:?make one with openssl rand -base64 32}
      CHRONOS_CLIENT_TOKEN: ${CHRONOS_CLIENT_TOKEN:-} # for chronosclient, at http://chronos:8082
      CHRONOS_BACKUPS: /var/backups/chronos
    volumes:
      - /var/lib/chronos
      - backups:/var/backups/chronos
volumes:
  backups:
