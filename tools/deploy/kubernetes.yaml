# Three voters, on three machines. They need the image of the Dockerfile, and two Secrets in their namespace:
#   store-admin secret new cluster.secret
#   kubectl create secret generic tabularaft --from-file=cluster.secret
#   kubectl create secret tls tabularaft-tls --cert=tls.crt --key=tls.key

# The names of the nodes. They find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: tabularaft-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tabularaft}
  ports:
    - {name: cluster, port: 7100}
    - {name: https, port: 7180}
---
# For clients: only the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: tabularaft
spec:
  selector: {app.kubernetes.io/name: tabularaft}
  ports:
    - {name: https, port: 7180}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tabularaft
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tabularaft}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tabularaft
spec:
  replicas: 3
  serviceName: tabularaft-nodes
  # A node is ready only with a quorum, so in order the first one would wait for ever.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: tabularaft}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tabularaft}
    spec:
      # The hour for which preStop may wait, and time for the last checkpoint.
      terminationGracePeriodSeconds: 3720
      serviceAccountName: tabularaft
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
            matchLabels: {app.kubernetes.io/name: tabularaft}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Machines that take no pods do not count, such as those of the control plane.
          nodeTaintsPolicy: Honor
          # A pod rather waits than joins another voter on its machine. Delete this line to try the file on fewer machines.
          minDomains: 3
          labelSelector:
            matchLabels: {app.kubernetes.io/name: tabularaft}
      containers:
        - name: node
          # No image is published. Build the Dockerfile, push the image to your own registry, and write its name here.
          image: tabularaft
          imagePullPolicy: IfNotPresent
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: "tabularaft-nodes.$(NAMESPACE).svc.cluster.local"}
            - {name: STORE_SECRET_FILE, value: /etc/tabularaft/secret/cluster.secret}
            # `store-admin restore` copies a backup from S3 or from a pipe there.
            - {name: TMPDIR, value: /scratch}
          # The node advertises its DNS name, so it stays the same node at a new IP address.
          args:
            - node
            - run
            - --name=$(POD)@$(POD).$(DOMAIN)
            - --listen=0.0.0.0:7100
            - --data-dir=/data/node
            - --discovery=kubernetes:tabularaft-nodes
            - --form=expect(3)
            - --log-format=json
            - --http=0.0.0.0:7180
            - --http-certificate=/etc/tabularaft/tls/tls.crt
            - --http-key=/etc/tabularaft/tls/tls.key
          ports:
            - {name: cluster, containerPort: 7100}
            - {name: https, containerPort: 7180}
          # A node answers once its tables are open. This allows half an hour for that.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 1
            failureThreshold: 1800
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
            # A node that hangs does not get the pod's hour.
            terminationGracePeriodSeconds: 60
          # The node reports that it is not ready, serves for 5 s more, and then waits while its stop would end the quorum.
          lifecycle:
            preStop:
              exec:
                command: [store-admin, node, prepare-stop]
          # No limit on the processor: a throttled voter looks dead to the others.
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
            - {name: secret, mountPath: /etc/tabularaft/secret, readOnly: true}
            - {name: tls, mountPath: /etc/tabularaft/tls, readOnly: true}
      volumes:
        - name: scratch
          emptyDir: {}
        # 288 is the mode 0440.
        - name: secret
          secret: {secretName: tabularaft, defaultMode: 288}
        - name: tls
          secret: {secretName: tabularaft-tls, defaultMode: 288}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# The discovery lists the pods' addresses. DNS would give the former address of a restarted pod until its caches expire.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tabularaft
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: tabularaft
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: tabularaft
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: tabularaft}
subjects:
  - {kind: ServiceAccount, name: tabularaft}
