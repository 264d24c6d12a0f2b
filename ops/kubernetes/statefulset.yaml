apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hutch
  labels: { app.kubernetes.io/name: hutch }
spec:
  serviceName: hutch-nodes
  replicas: 3
  # All at once: the first seed founds the cluster when all seeds have answered.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: hutch }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  template:
    metadata:
      labels: { app.kubernetes.io/name: hutch }
    spec:
      serviceAccountName: hutch
      automountServiceAccountToken: false
      # Variables such as HUTCH_PORT of the services would look like settings.
      enableServiceLinks: false
      # preStop, then shutdown-timeout, then closing the store.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: hutch }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: hutch }
      initContainers:
        - name: place
          image: hutch
          command: [/usr/local/bin/hutch, /scripts/place.mjs]
          env:
            # The executable as a plain Bun.
            - { name: BUN_BE_BUN, value: "1" }
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          securityContext: &contained
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: scripts, mountPath: /scripts, readOnly: true }
            - { name: secrets, mountPath: /secrets, readOnly: true }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            - { name: run, mountPath: /run/hutch }
      containers:
        - name: hutch
          image: hutch
          args:
            - serve
            - --config=/run/hutch/hutch.toml
            - --data-dir=/var/lib/hutch/node
            - --listen=0.0.0.0:7001
            - --peer=0.0.0.0:7101
            - --advertise=$(POD_NAME).hutch-nodes.$(NAMESPACE).svc.cluster.local:7101
            - --advertise-client=$(POD_NAME).hutch-nodes.$(NAMESPACE).svc.cluster.local:7001
            # In the same order on all nodes, and as each of them is advertised. More nodes join through these.
            - --seeds=hutch-0.hutch-nodes.$(NAMESPACE).svc.cluster.local:7101,hutch-1.hutch-nodes.$(NAMESPACE).svc.cluster.local:7101,hutch-2.hutch-nodes.$(NAMESPACE).svc.cluster.local:7101
            - --host-names=hutch,hutch.$(NAMESPACE),hutch.$(NAMESPACE).svc,hutch.$(NAMESPACE).svc.cluster.local
            - --auth-tokens=/run/hutch/tokens
            - --cluster-key-file=/run/hutch/cluster-key
            - --shutdown-timeout=20s
            - --log-format=json
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          ports:
            - { name: client, containerPort: 7001, protocol: TCP }
            - { name: peer, containerPort: 7101, protocol: TCP }
            - { name: gossip, containerPort: 7101, protocol: UDP }
          # A cluster that forms waits for all of its nodes, and a node that was away waits for what it missed: that is not ready, but well.
          startupProbe:
            httpGet: { path: /healthz, port: client }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: client }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              # Until nobody sends new connections here.
              sleep: { seconds: 5 }
          securityContext: *contained
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/hutch }
            - { name: run, mountPath: /run/hutch, readOnly: true }
      volumes:
        - name: scripts
          configMap: { name: hutch-scripts }
        - name: secrets
          # Files `tokens` (hutch token create) and `cluster-key` (hutch keys new).
          secret: { secretName: hutch }
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap:
                  name: kube-root-ca.crt
                  items: [{ key: ca.crt, path: ca.crt }]
        - name: run
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
