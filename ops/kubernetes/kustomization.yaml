# kubectl apply -k ops/kubernetes       (docs/install.md says how to make the secret first)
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
images:
  # Where you have pushed the image of ops/docker/Dockerfile.
  - name: hutch
    newName: hutch
    newTag: 0.2.0
