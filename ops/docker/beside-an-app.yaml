# One node beside an application. Copy this into the application's compose.yaml, and build the image hutch first
# (docs/reference/installation.md#docker). There is no authentication, so do not publish the node's port.
services:
  app:
    build: .
    environment:
      HUTCH_URL: http://hutch:7001
    depends_on:
      hutch: { condition: service_healthy }
  hutch:
    image: hutch
    environment:
      HUTCH_LISTEN: 0.0.0.0:7001
      HUTCH_HOST_NAMES: hutch
      HUTCH_INSECURE_BIND_PUBLIC: "true"
    volumes: [hutch:/var/lib/hutch]
volumes:
  hutch:
