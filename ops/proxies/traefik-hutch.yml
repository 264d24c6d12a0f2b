# Put this where traefik.yml expects it, as hutch.yml in /etc/traefik.
# docs/reference/proxies.md has the settings that the nodes need.
http:
  routers:
    hutch:
      rule: Host(`hutch.example`)
      service: hutch
      tls: {}
  services:
    hutch:
      loadBalancer:
        serversTransport: hutch
        healthCheck:
          path: /readyz
          interval: 2s
          timeout: 1s
        servers:
          - url: http://127.0.0.1:7001
          - url: http://127.0.0.1:7002
          - url: http://127.0.0.1:7003
  serversTransports:
    hutch:
      forwardingTimeouts:
        idleConnTimeout: 60s
tls:
  certificates:
    - certFile: /etc/ssl/hutch.example.pem
      keyFile: /etc/ssl/private/hutch.example.key
