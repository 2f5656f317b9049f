# A cluster of MQTT brokers: three voters with volumes, and a Deployment of disposable brokers. All of them take clients.
# kubernetes.yaml explains the settings that both files share. The brokers need the image of the Dockerfile, and two Secrets:
#   store-admin secret new cluster.secret
#   kubectl create secret generic broker --from-file=cluster.secret
#   kubectl create secret tls broker-tls --cert=tls.crt --key=tls.key
# A client needs a user. This command reads the password from its input:
#   kubectl exec --stdin broker-0 -- broker ctl users add NAME

# One file for all pods. The variables STORE_NODE_NAME and STORE_NODE_DISPOSABLE say how the pods differ.
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker
data:
  broker.toml: |
    [node]
    data_dir = "/data/node"
    listen = "0.0.0.0:7100"
    secret_file = "/etc/tabularaft/secret/cluster.secret"

    [store.discovery]
    strategy = "kubernetes"
    form = "expect(3)"
    kubernetes = { service = "broker-voters" }

    [[listener]]
    address = "0.0.0.0:8883"
    tls = { certificate_file = "/etc/tabularaft/tls/tls.crt", key_file = "/etc/tabularaft/tls/tls.key" }

    # Some client libraries never return after a DISCONNECT, as at a rollout.
    [connect]
    when_unavailable = "close-always"

    [metrics]
    listen = "0.0.0.0:9100"

    [http]
    listen = "0.0.0.0:7180"
    certificate_file = "/etc/tabularaft/tls/tls.crt"
    key_file = "/etc/tabularaft/tls/tls.key"
---
# The names of the voters.
apiVersion: v1
kind: Service
metadata:
  name: broker-voters
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
  ports:
    - {name: cluster, port: 7100}
---
# For clients: all brokers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: broker
spec:
  selector: {app.kubernetes.io/name: broker}
  ports:
    - {name: mqtts, port: 8883}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: broker
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  replicas: 3
  serviceName: broker-voters
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
  template:
    metadata:
      labels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
    spec:
      terminationGracePeriodSeconds: 3720
      serviceAccountName: broker
      automountServiceAccountToken: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          minDomains: 3
          labelSelector:
            matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: voter}
      containers:
        - name: broker
          # Write the name of your image here.
          image: tabularaft
          imagePullPolicy: IfNotPresent
          command: [broker, run, --config=/etc/tabularaft/settings/broker.toml, --log-format=json]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: STORE_NODE_NAME, value: "$(POD)@$(POD).broker-voters.$(NAMESPACE).svc.cluster.local"}
            # For `store-admin` and `broker ctl`.
            - {name: STORE_SECRET_FILE, value: /etc/tabularaft/secret/cluster.secret}
            - {name: TMPDIR, value: /scratch}
          ports:
            - {name: mqtts, containerPort: 8883}
            - {name: cluster, containerPort: 7100}
            - {name: https, containerPort: 7180}
            - {name: metrics, containerPort: 9100}
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            failureThreshold: 1800
            terminationGracePeriodSeconds: 60
          # This port says whether the broker takes clients.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          lifecycle:
            preStop:
              exec:
                command: [store-admin, node, prepare-stop]
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: scratch, mountPath: /scratch}
            - {name: settings, mountPath: /etc/tabularaft/settings, readOnly: true}
            - {name: secret, mountPath: /etc/tabularaft/secret, readOnly: true}
            - {name: tls, mountPath: /etc/tabularaft/tls, readOnly: true}
      volumes:
        - name: scratch
          emptyDir: {}
        - name: settings
          configMap: {name: broker}
        - name: secret
          secret: {secretName: broker, defaultMode: 288}
        - name: tls
          secret: {secretName: broker-tls, defaultMode: 288}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# The brokers that scale. With 0 replicas, the voters serve alone.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: broker-disposable
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: disposable}
  template:
    metadata:
      labels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: disposable}
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: broker
      automountServiceAccountToken: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: broker, app.kubernetes.io/component: disposable}
      containers:
        - name: broker
          # Write the name of your image here.
          image: tabularaft
          imagePullPolicy: IfNotPresent
          command: [broker, run, --config=/etc/tabularaft/settings/broker.toml, --log-format=json]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: STORE_NODE_NAME, value: "$(POD)@$(POD_IP)"}
            - {name: STORE_NODE_DISPOSABLE, value: "true"}
            # For `store-admin` and `broker ctl`.
            - {name: STORE_SECRET_FILE, value: /etc/tabularaft/secret/cluster.secret}
          ports:
            - {name: mqtts, containerPort: 8883}
            - {name: cluster, containerPort: 7100}
            - {name: https, containerPort: 7180}
            - {name: metrics, containerPort: 9100}
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            failureThreshold: 1800
          # This port says whether the broker takes clients.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [store-admin, node, prepare-stop]
          resources:
            requests: {cpu: 100m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: settings, mountPath: /etc/tabularaft/settings, readOnly: true}
            - {name: secret, mountPath: /etc/tabularaft/secret, readOnly: true}
            - {name: tls, mountPath: /etc/tabularaft/tls, readOnly: true}
      volumes:
        - name: settings
          configMap: {name: broker}
        - name: secret
          secret: {secretName: broker, defaultMode: 288}
        - name: tls
          secret: {secretName: broker-tls, defaultMode: 288}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: broker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: broker
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: broker
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: broker}
subjects:
  - {kind: ServiceAccount, name: broker}
