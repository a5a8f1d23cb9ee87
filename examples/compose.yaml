# A service account with its API behind a TLS proxy; see docs/container.md.
services:
  warren:
    image: warren:${WARREN_VERSION:?}
    command: [up, --join, "${WARREN_LINK:-}", --name, billing, --yes, --api, "127.0.0.1:7781"]
    volumes: [state:/var/lib/warren]
    ports: ["443:8443"]
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    restart: unless-stopped

  # The API listens on loopback, so the proxy shares the node's network.
  proxy:
    image: nginx:stable
    network_mode: service:warren
    volumes: [./tls:/etc/tls:ro]
    configs: [{source: proxy, target: /etc/nginx/conf.d/default.conf}]
    restart: unless-stopped

configs:
  proxy:
    content: |
      server {
        listen 8443 ssl;
        ssl_certificate /etc/tls/fullchain.pem;
        ssl_certificate_key /etc/tls/key.pem;
        location / {
          proxy_pass http://127.0.0.1:7781;
          proxy_buffering off;
        }
      }

volumes:
  state:
