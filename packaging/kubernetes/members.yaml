# Clients connect to this Service, which leads to the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave
spec:
  selector:
    app.kubernetes.io/name: conclave
  ports:
    - name: client
      port: 2379
---
# This Service gives each member a DNS name. The members need their names before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: conclave
  ports:
    - name: client
      port: 2379
    - name: peer
      port: 2380
    - name: metrics
      port: 2381
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: conclave
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
spec:
  replicas: 3
  serviceName: conclave-members
  # No member is ready without a majority, so the pods have to start together.
  podManagementPolicy: Parallel
  # Kubernetes' own rolling update would delete a pod while another one is down. update.sh replaces the pods instead.
  updateStrategy: {type: OnDelete}
  # The cluster's DNS may give out a pod's former address for 30 s. update.sh waits for this long, but draining a
  # node does not, so a new pod also fails its readiness probe until it is connected to the other members.
  minReadySeconds: 35
  selector:
    matchLabels:
      app.kubernetes.io/name: conclave
  template:
    metadata:
      labels:
        app.kubernetes.io/name: conclave
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # The members go to different nodes where that is possible.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: conclave
      initContainers:
        # If restore.sh has prepared a data directory, this container puts it in place, and keeps the former one.
        # A directory older than 15 minutes is from a restore that was given up, and is ignored.
        - name: finish-restore
          image: conclave
          workingDir: /var/lib/conclave
          command:
            - sh
            - -ec
            - |
              [ -n "$(find . -maxdepth 1 -name restored -mmin -15)" ] || exit 0
              # A certificate that was revoked after the snapshot stays revoked.
              [ ! -e data/revocations ] || cp data/revocations restored
              [ ! -e data ] || mv -T data "before-restore-$(date +%s)"
              mv -T restored data
          # A ResourceQuota refuses a container without these. A pod is charged for the larger container, not for both.
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {cpu: "1", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/conclave
      containers:
        - name: conclaved
          image: conclave
          env:
            - name: CONCLAVE_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            - name: DOMAIN
              value: conclave-members.$(NAMESPACE).svc
            - name: CONCLAVE_INITIAL_CLUSTER
              value: "conclave-0=https://conclave-0.$(DOMAIN):2380,\
                conclave-1=https://conclave-1.$(DOMAIN):2380,\
                conclave-2=https://conclave-2.$(DOMAIN):2380"
            # A member with an empty volume asks the others whether it should found the cluster, recover or wait.
            - {name: CONCLAVE_INITIAL_CLUSTER_STATE, value: auto}
            - {name: CONCLAVE_DATA_DIR, value: /var/lib/conclave/data}
            - {name: CONCLAVE_ADVERTISE_CLIENT_URLS, value: "https://$(CONCLAVE_NAME).$(DOMAIN):2379"}
            - {name: CONCLAVE_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(CONCLAVE_NAME).$(DOMAIN):2380"}
            - {name: CONCLAVE_LISTEN_CLIENT_URLS, value: "https://0.0.0.0:2379"}
            - {name: CONCLAVE_LISTEN_PEER_URLS, value: "https://0.0.0.0:2380"}
            - {name: CONCLAVE_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381"}
            # Every client needs a certificate from the CA, and only the members' certificate opens the peer port.
            - {name: CONCLAVE_CLIENT_CERT_AUTH, value: "true"}
            - {name: CONCLAVE_INITIAL_AUTH, value: "true"}
            - {name: CONCLAVE_CERT_FILE, value: /etc/conclave/member.pem}
            - {name: CONCLAVE_KEY_FILE, value: /etc/conclave/member.key}
            - {name: CONCLAVE_TRUSTED_CA_FILE, value: /etc/conclave/ca.pem}
            - {name: CONCLAVE_PEER_CERT_ALLOWED_CN, value: conclave-member}
            - {name: CONCLAVE_PEER_CERT_FILE, value: /etc/conclave/member.pem}
            - {name: CONCLAVE_PEER_KEY_FILE, value: /etc/conclave/member.key}
            - {name: CONCLAVE_PEER_TRUSTED_CA_FILE, value: /etc/conclave/ca.pem}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # A member may take long to open a large store.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A member that is cut off should leave the Service well within a session's TTL of 10 s.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 1
            timeoutSeconds: 1
            failureThreshold: 3
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {cpu: "1", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/conclave
            - name: certificates
              mountPath: /etc/conclave
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: conclave-members
            defaultMode: 0440
  # A server-side apply compares this list as a whole, and each fieldRef too. They spell out Kubernetes' defaults,
  # because they would otherwise conflict with what a plain `kubectl apply` has stored.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      status: {phase: Pending}
      spec:
        volumeMode: Filesystem
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 8Gi
