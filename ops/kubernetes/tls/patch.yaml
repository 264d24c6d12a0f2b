- op: test
  path: /spec/template/spec/volumes/1/name
  value: secrets
# The init container copies these files to /run/hutch.
- op: replace
  path: /spec/template/spec/volumes/1
  value:
    name: secrets
    projected:
      sources:
        - secret: { name: hutch }
        - secret: { name: hutch-tls }
- { op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-cert=/run/hutch/tls.crt }
- { op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-key=/run/hutch/tls.key }
- { op: add, path: /spec/template/spec/containers/0/startupProbe/httpGet/scheme, value: HTTPS }
- { op: add, path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme, value: HTTPS }
- { op: add, path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme, value: HTTPS }
