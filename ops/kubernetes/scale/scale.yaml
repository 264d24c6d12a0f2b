# Starts and stops pods of the statefulset, by how busy the nodes are.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hutch-scale
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hutch-scale
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [hutch]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [hutch]
    verbs: [patch]
  # Of nodes that have left.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hutch-scale
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: hutch-scale
subjects:
  - kind: ServiceAccount
    name: hutch-scale
    namespace: hutch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hutch-scale
spec:
  replicas: 1
  # Two would do everything twice.
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: hutch-scale }
  template:
    metadata:
      labels: { app.kubernetes.io/name: hutch-scale }
    spec:
      serviceAccountName: hutch-scale
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: scale
          image: hutch
          args:
            - scale
            - --watch
            - --min=3
            - --max=12
            - --kubernetes=statefulset/hutch
          env:
            - name: HUTCH_TOKEN
              valueFrom: { secretKeyRef: { name: hutch-scale, key: token } }
            - name: HUTCH_URL
              valueFrom: { configMapKeyRef: { name: hutch-client, key: HUTCH_URL } }
            - name: HUTCH_CA
              valueFrom: { configMapKeyRef: { name: hutch-client, key: HUTCH_CA } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: authority, mountPath: /etc/hutch, readOnly: true }
      volumes:
        # Only a cluster with TLS has this secret. The private key stays out of this pod.
        - name: authority
          secret:
            secretName: hutch-tls
            optional: true
            items: [{ key: ca.crt, path: ca.crt }]
