# The pods write here that the cluster was founded, and which member each of them is. Applying this again leaves that alone.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-cluster  # the StatefulSet's name and "-cluster"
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
