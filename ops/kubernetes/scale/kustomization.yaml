# kubectl apply -k ops/kubernetes/scale       (../README.md says how to make the secret first)
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: hutch
resources:
  - scale.yaml
images:
  # As in the folder above.
  - name: hutch
    newName: hutch
    newTag: 0.15.0
