# Enables mutual TLS for clients and between members. Needs cert-manager.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: quorate  # also appears in the DNS names in certificates.yaml
resources:
  - ../base
  - certificates.yaml
patches:
  - path: members.yaml
  - path: backup.yaml
