# Saves every bucket to object storage each night, and keeps the last 14 backups.
#
# The secret hutch-backup holds the variables of ops/systemd/hutch-backup.env:
#
#   kubectl create secret generic hutch-backup --namespace hutch --from-env-file=backup.env
apiVersion: batch/v1
kind: CronJob
metadata:
  name: hutch-backup
spec:
  # The alert HutchBackupStale expects one backup a day.
  schedule: "0 2 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  # A start that was missed is made up for within 12 hours.
  startingDeadlineSeconds: 43200
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job that hangs is ended after 10 hours, so that it cannot block the next one.
      activeDeadlineSeconds: 36000
      template:
        metadata:
          # The services and the disruption budget select the name hutch, which this pod must not have.
          labels: { app.kubernetes.io/name: hutch-backup }
        spec:
          restartPolicy: Never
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
