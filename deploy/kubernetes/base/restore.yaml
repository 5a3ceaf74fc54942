# This CronJob is only a template for `kubectl create job --from`, and is never scheduled. The job refuses to run while the StatefulSet has pods.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorate-restore
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels: {app.kubernetes.io/name: quorate-restore}
        spec:
          restartPolicy: Never
          serviceAccountName: quorate
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: restore
              image: quorate
              command: [quorate, kubernetes, restore, $(BACKUP)]
              envFrom:
                - configMapRef: {name: quorate-settings}
              env:
                - {name: BACKUP, value: /backups}  # one file, or a directory with one history, whose newest backup is used
                - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                - {name: QUORATE_NAME, value: quorate-0}
                - {name: QUORATE_DATA_DIR, value: /var/lib/quorate}
                - {name: QUORATE_ADVERTISE_PEER, value: "$(QUORATE_NAME).quorate-peers.$(POD_NAMESPACE).svc:2380"}
              resources:
                requests: {cpu: 250m, memory: 1Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: data, mountPath: /var/lib/quorate}
                - {name: backups, mountPath: /backups, readOnly: true}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: data-quorate-0}
            - name: backups
              persistentVolumeClaim: {claimName: quorate-backups}
