apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  serviceName: quorate-peers
  podManagementPolicy: Parallel  # with OrderedReady, pod 0 would wait for a majority, and the other pods for pod 0
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate}
    spec:
      serviceAccountName: quorate
      enableServiceLinks: false  # service link variables would also start with QUORATE_
      terminationGracePeriodSeconds: 300  # a member that leaves the cluster may have to wait while another member is down
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001  # at each start of a pod, the kubelet opens the files to this group, so runAsUser may change
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: quorate}
      containers:
        - name: quorate
          image: quorate
          command: [quorate, kubernetes, serve, --listen-probes, "[$(POD_IP)]:2381"]
          envFrom:
            - configMapRef: {name: quorate-settings}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_LOOPBACK, value: 127.0.0.1}  # also serves the probes and ZooKeeper's TLS port, for kubectl port-forward
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: QUORATE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: QUORATE_DATA_DIR, value: /var/lib/quorate}
            - {name: QUORATE_LISTEN_PEER, value: "[$(POD_IP)]:2380"}
            - {name: QUORATE_LISTEN_ETCD, value: "[$(POD_IP)]:2379,127.0.0.1:2379"}  # kubectl port-forward dials 127.0.0.1
            - {name: QUORATE_LISTEN_ADMIN, value: "127.0.0.1:7070"}  # for kubectl port-forward; with TLS it serves no data
            - {name: QUORATE_ADVERTISE_PEER, value: "$(QUORATE_NAME).quorate-peers.$(POD_NAMESPACE).svc:2380"}
            - {name: QUORATE_ADVERTISE_ETCD, value: "$(QUORATE_NAME).quorate-peers.$(POD_NAMESPACE).svc:2379"}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:  # one day: a restart does not help a pod that waits to join or opens a large keyspace
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 3
            timeoutSeconds: 3
          resources:  # no CPU limit, because a throttled leader appears to have failed
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1536Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
