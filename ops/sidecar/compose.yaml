# A sidecar beside an application (docs/reference/sidecar.md). The application shares the sidecar's network, so publish
# its ports on the service hutch. ca.pem is the cluster's authority, and must be readable by the image's user 10001.
services:
  app:
    build: .
    network_mode: service:hutch
    environment:
      HUTCH_URL: http://localhost:7001
      HUTCH_TOKEN: ${APP_TOKEN}
    depends_on:
      # A new container of the sidecar has a new network, which the application joins only when it restarts.
      hutch: { condition: service_healthy, restart: true }
  hutch:
    image: hutch
    command: [sidecar, "--url=https://10.0.0.1:7001,https://10.0.0.2:7001"]
    environment:
      HUTCH_CA: /etc/hutch/ca.pem
      HUTCH_TOKEN: ${SIDECAR_TOKEN} # that of sidecar.token, which reads no keys
    volumes: ["./ca.pem:/etc/hutch/ca.pem:ro"]
