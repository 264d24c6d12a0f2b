# Saves a recovery point every minute and a full backup every day, and keeps 14 days. It replaces the CronJob of
# ../backup/backup.yaml, and needs the same secret.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hutch-points
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: hutch-points }
  template:
    metadata:
      # The services and the disruption budget select the name hutch, which this pod must not have.
      labels: { app.kubernetes.io/name: hutch-points }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: backup
          image: hutch
          args:
            - snapshot
            - save
            - $(BACKUP_PLACE)
            - --every=1m
            - --keep=14
          envFrom:
            - secretRef: { name: hutch-backup }
          env:
            # Kubernetes leaves an unknown $(NAME) as it is. With this entry a missing key stops the pod instead.
            - name: BACKUP_PLACE
              valueFrom: { secretKeyRef: { name: hutch-backup, key: BACKUP_PLACE } }
            # These take precedence over the secret.
            - name: HUTCH_URL
              valueFrom: { configMapKeyRef: { name: hutch-client, key: HUTCH_URL } }
            - name: HUTCH_CA
              valueFrom: { configMapKeyRef: { name: hutch-client, key: HUTCH_CA } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: temporary, mountPath: /tmp }
            - { name: authority, mountPath: /etc/hutch, readOnly: true }
      volumes:
        - name: temporary
          emptyDir: { sizeLimit: 1Gi }
        # Only a cluster with TLS has this secret. The private key stays out of this pod.
        - name: authority
          secret:
            secretName: hutch-tls
            optional: true
            items: [{ key: ca.crt, path: ca.crt }]
