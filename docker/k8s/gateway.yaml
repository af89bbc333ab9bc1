# Answers clients of PostgreSQL, Flight SQL, Spark Connect and Iceberg. Without the secret lake-gateway, which has its users, it does not start.
apiVersion: v1
kind: Service
metadata:
  name: gateway
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: gateway}
spec:
  selector: {app.kubernetes.io/name: lake, app.kubernetes.io/component: gateway}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
    - {name: flight, port: 32010, targetPort: flight}
    - {name: connect, port: 15002, targetPort: connect}
    - {name: http, port: 8082, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gateway
  namespace: lake
  labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: gateway}
spec:
  # With more than one, a client's request to cancel a statement may reach another gateway, which does not know it.
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lake, app.kubernetes.io/component: gateway}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8082"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: gateway
          image: lake:latest
          args: [lake-gateway]
          env:
            - {name: LAKE_GATEWAY_USERS, value: /run/secrets/lake/users}
            - {name: LAKE_TOKEN_FILE, value: /run/secrets/submit/submit.token}
            - {name: LAKE_GATEWAY_CORES, value: "2"}
            - {name: LAKE_GATEWAY_MEMORY, value: 2300m}
          envFrom:
            - configMapRef: {name: lake}
            - secretRef: {name: lake-store}
          ports:
            - {name: postgres, containerPort: 5432}
            - {name: flight, containerPort: 32010}
            - {name: connect, containerPort: 15002}
            - {name: http, containerPort: 8082}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 30}
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources:
            requests: {cpu: "1", memory: 3Gi}
            limits: {memory: 3Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: users, mountPath: /run/secrets/lake, readOnly: true}
            - {name: token, mountPath: /run/secrets/submit, readOnly: true}
            - {name: work, mountPath: /var/lib/lake/work}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: users
          secret: {secretName: lake-gateway, defaultMode: 0440}
        - name: token
          secret: {secretName: lake-submit, defaultMode: 0440}
        - {name: work, emptyDir: {sizeLimit: 20Gi}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
