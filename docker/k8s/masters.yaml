# Three masters with a disk and a name each. After the loss of a disk, run `lake master members replace`: see
# docs/operations.md.
apiVersion: v1
kind: Service
metadata:
  name: master
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
spec:
  clusterIP: None
  # Masters find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
  ports:
    - {name: grpc, port: 7077, targetPort: grpc}
    - {name: http, port: 8080, targetPort: http}
    - {name: rest, port: 6066, targetPort: rest}
---
# For people and clients: whichever master is ready.
apiVersion: v1
kind: Service
metadata:
  name: lake
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
spec:
  selector: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
  ports:
    - {name: grpc, port: 7077, targetPort: grpc}
    - {name: http, port: 8080, targetPort: http}
    - {name: rest, port: 6066, targetPort: rest}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: master
  namespace: lake
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: master
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
spec:
  serviceName: master
  replicas: 3
  # The group is founded when all of them are there; later they are replaced one by one.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: master}
      containers:
        - name: master
          image: lake:latest
          # Masters are numbered from 1, pods from 0.
          command: [tini, --, bash, -c, 'number=${HOSTNAME##*-}; ((number += 1)); LAKE_MASTER_ID=$number exec lake-entrypoint lake-master']
          env:
            - {name: LAKE_MASTER_SECRETS_FILE, value: /run/secrets/lake/master.json}
            # For `lake master members` in a pod.
            - {name: LAKE_TOKEN_FILE, value: /run/secrets/lake/admin.token}
          envFrom:
            - configMapRef: {name: lake}
            # For `token join-grants`, which SQL in the console needs: masters then read and write the warehouse.
            #- secretRef: {name: lake-store}
          ports:
            - {name: grpc, containerPort: 7077}
            - {name: http, containerPort: 8080}
            - {name: rest, containerPort: 6066}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 30}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: secrets, mountPath: /run/secrets/lake, readOnly: true}
            - {name: data, mountPath: /var/lib/lake/master}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secrets
          secret: {secretName: lake-masters, defaultMode: 0440}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
