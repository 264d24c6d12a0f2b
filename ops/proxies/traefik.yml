# The static configuration of Traefik. Some releases refuse escapes such as %2F and %25 by default; allow them under
# the entry point's http.encodedCharacters.
entryPoints:
  hutch:
    address: ":443"
    http:
      # Otherwise // in a key becomes /. hutch's own clients avoid that with /v1/kv64. The setting protects routers
      # that match on paths, so do not share this entry point with such routers.
      sanitizePath: false
    transport:
      respondingTimeouts:
        # Otherwise Traefik ends an upload after 60 s.
        readTimeout: 0
providers:
  file:
    filename: /etc/traefik/hutch.yml
