# Disposable members beside the three voters of kubernetes.yaml, whose Secrets and service account they share. They have no
# volume and no vote, so `replicas` may change at any time. See docs/guide/scaling-services.md of the repository.

# For clients: only the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: tabularaft-members
spec:
  selector: {app.kubernetes.io/name: tabularaft-members}
  ports:
    - {name: https, port: 7180}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tabularaft-members
spec:
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: tabularaft-members}
  template:
    metadata:
      # Not the label of the voters, whose Services and disruption budget must not select these pods.
      labels: {app.kubernetes.io/name: tabularaft-members}
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: tabularaft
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
            matchLabels: {app.kubernetes.io/name: tabularaft-members}
      containers:
        - name: node
          # The same image as in kubernetes.yaml.
          image: tabularaft
          imagePullPolicy: IfNotPresent
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: STORE_SECRET_FILE, value: /etc/tabularaft/secret/cluster.secret}
          # The pod of a Deployment has no DNS name, so the node advertises its IP address. The discovery finds the voters.
          args:
            - node
            - run
            - --name=$(POD)@$(POD_IP)
            - --listen=0.0.0.0:7100
            - --disposable
            - --discovery=kubernetes:tabularaft-nodes
            - --log-format=json
            - --http=0.0.0.0:7180
            - --http-certificate=/etc/tabularaft/tls/tls.crt
            - --http-key=/etc/tabularaft/tls/tls.key
          ports:
            - {name: cluster, containerPort: 7100}
            - {name: https, containerPort: 7180}
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            failureThreshold: 1800
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          # The node reports that it is not ready, and serves for 5 s more. At SIGTERM, the node leaves the cluster.
          lifecycle:
            preStop:
              exec:
                command: [store-admin, node, prepare-stop]
          # The memory must hold all tables, unless --hold-only names fewer.
          resources:
            requests: {cpu: 100m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /etc/tabularaft/secret, readOnly: true}
            - {name: tls, mountPath: /etc/tabularaft/tls, readOnly: true}
      volumes:
        # 288 is the mode 0440.
        - name: secret
          secret: {secretName: tabularaft, defaultMode: 288}
        - name: tls
          secret: {secretName: tabularaft-tls, defaultMode: 288}
