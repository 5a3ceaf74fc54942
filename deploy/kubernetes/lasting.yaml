# Resources that survive `kubectl delete -k`, in addition to the members' volumes. docs/guide/kubernetes.md is the manual.
apiVersion: v1
kind: Namespace
metadata:
  name: quorate
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorate-backups
  namespace: quorate
spec:
  # With several zones, set a storageClassName that every zone can mount. A restore mounts this volume together with pod 0's volume.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 60Gi}  # holds 24 backups of a keyspace at its quota, plus the backup in progress
