# kubectl apply -k ops/kubernetes       (README.md says how to make the secret first)
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: hutch
resources:
  - namespace.yaml
  - account.yaml
  - services.yaml
  - statefulset.yaml
  - disruption.yaml
configMapGenerator:
  - name: hutch-scripts
    files: [place.mjs]
  # How the backup and the autoscaler reach the nodes. Their own kustomizations refer to this name.
  - name: hutch-client
    options: { disableNameSuffixHash: true }
    literals:
      - HUTCH_URL=http://hutch:7001
      - HUTCH_CA=
# For TLS, create the secret hutch-tls and uncomment the next line.
#components: [tls]
images:
  # Where you have pushed the image of ops/docker/Dockerfile.
  - name: hutch
    newName: hutch
    newTag: 0.15.0
