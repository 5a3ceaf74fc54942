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
  # With several zones, name a storageClassName that all of them reach: a restore mounts this beside pod 0's volume.
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 60Gi}  # 24 backups of a full quota, and the one that is arriving
