apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: quorate
resources:
  - record.yaml
  - services.yaml
  - members.yaml
  - backup.yaml
  - restore.yaml
replicas:
  - name: quorate
    count: 3
images:
  - name: quorate
    newName: quorate  # the repository that you pushed the image to
    newTag: 0.10.0
configMapGenerator:
  - name: quorate-settings  # see docs/reference/configure.md; a change causes a rolling restart
    literals:
      - QUORATE_PROTOCOL=raft
      - QUORATE_MEMORY=512MiB
      - QUORATE_AUTO_COMPACTION_RETENTION=1h
      # A new cluster needs either the overlay `tls` or the next line, which lets anyone who reaches the cluster change it.
      # If the pods are already waiting for it, apply it and delete them all, because a rolling update waits for a ready pod.
      # - QUORATE_INSECURE=true
