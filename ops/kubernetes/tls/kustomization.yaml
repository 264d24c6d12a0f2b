# TLS for clients, with the secret hutch-tls. The kustomization in the folder above switches it on (../README.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: hutch-client
    behavior: merge
    literals:
      - HUTCH_URL=https://hutch:7001
      - HUTCH_CA=/etc/hutch/ca.crt
patches:
  - target: { kind: StatefulSet, name: hutch }
    path: patch.yaml
