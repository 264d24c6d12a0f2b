# kubectl apply -k ops/kubernetes/points       (points.yaml names the secret that must exist first)
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: hutch
resources:
  - points.yaml
images:
  # As in the folder above.
  - name: hutch
    newName: hutch
    newTag: 0.15.0
