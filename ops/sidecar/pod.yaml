# A sidecar in an application's pod (docs/reference/sidecar.md). It uses the cluster of ops/kubernetes, and a secret
# hutch-tokens with the two tokens. Create the sidecar's with `--role read --bucket none`, so that it reads no keys.
apiVersion: v1
kind: Pod
metadata:
  name: app
spec:
  enableServiceLinks: false # variables such as HUTCH_PORT would look like settings
  initContainers:
    - name: hutch
      image: hutch
      # The sidecar starts before the application, and stops after it.
      restartPolicy: Always
      args: [sidecar, "--url=http://hutch.hutch:7001"]
      env:
        - name: HUTCH_TOKEN
          valueFrom: { secretKeyRef: { name: hutch-tokens, key: sidecar } }
      startupProbe:
        # An HTTP probe cannot reach loopback.
        exec: { command: [hutch, health] }
        periodSeconds: 2
        timeoutSeconds: 5
  containers:
    - name: app
      image: app
      env:
        - { name: HUTCH_URL, value: "http://localhost:7001" }
        - name: HUTCH_TOKEN
          valueFrom: { secretKeyRef: { name: hutch-tokens, key: app } }
