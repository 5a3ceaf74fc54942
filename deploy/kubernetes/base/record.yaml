# The pods record in this ConfigMap that the cluster was bootstrapped, and which member each pod is. Applying this file again keeps that data.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-cluster  # must be the StatefulSet's name followed by "-cluster"
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [quorate]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [quorate-cluster]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate}
subjects:
  - {kind: ServiceAccount, name: quorate}
