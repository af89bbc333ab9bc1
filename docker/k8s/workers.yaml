# Workers come and go: one that is stopped drains, and what it has not done by then runs elsewhere.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: worker}
spec:
  # No replicas: the autoscaler below says how many.
  selector:
    matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: worker}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: worker}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8081"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # More than the drain timeout: drivers end in it.
      terminationGracePeriodSeconds: 660
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: worker
          image: lake:latest
          args: [lake-worker]
          env:
            # A pod's name is known to nobody but itself.
            - name: LAKE_WORKER_HOST
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: LAKE_TOKEN_FILE, value: /run/secrets/lake/worker.token}
            - {name: LAKE_WORKER_CORES, value: "4"}
            - {name: LAKE_WORKER_MEMORY, value: 6g}
            - {name: LAKE_WORKER_DRAIN_TIMEOUT, value: 600s}
          envFrom:
            - configMapRef: {name: lake}
            - secretRef: {name: lake-store}
          ports:
            - {name: grpc, containerPort: 7078}
            - {name: flight, containerPort: 7079}
            - {name: http, containerPort: 8081}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 30}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources:
            requests: {cpu: "4", memory: 8Gi}
            limits: {memory: 8Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: token, mountPath: /run/secrets/lake, readOnly: true}
            - {name: work, mountPath: /var/lib/lake/work}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: token
          secret: {secretName: lake-worker, defaultMode: 0440}
        - {name: work, emptyDir: {sizeLimit: 50Gi}}
        - {name: tmp, emptyDir: {sizeLimit: 1Gi}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
  namespace: lake
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}
  minReplicas: 2
  maxReplicas: 10
  metrics:
    # Running and waiting tasks, against LAKE_WORKER_CORES. It needs an adapter: see "Autoscaling" in docs/deploy.md.
    - type: External
      external:
        metric: {name: lake_master_cores_wanted}
        target: {type: AverageValue, averageValue: "4"}
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 70}
  behavior:
    scaleUp:
      policies:
        - {type: Pods, value: 4, periodSeconds: 30}
    scaleDown:
      # Shuffle data is on the workers: they are not given up between two stages.
      stabilizationWindowSeconds: 600
      policies:
        - {type: Pods, value: 1, periodSeconds: 60}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: worker
  namespace: lake
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: worker}
