# Use this CA only for this cluster, because the members accept any certificate that it signs.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: quorate-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: quorate-ca
spec:
  secretName: quorate-ca
  isCA: true
  commonName: quorate-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}  # issued certificates stay valid when the CA is renewed
  issuerRef: {name: quorate-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: quorate
spec:
  ca: {secretName: quorate-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: quorate-member
spec:
  secretName: quorate-member
  commonName: quorate-member
  dnsNames:
    - "*.quorate-peers.quorate.svc"
    - "*.quorate-peers.quorate.svc.cluster.local"
    - quorate
    - quorate.quorate
    - quorate.quorate.svc
    - quorate.quorate.svc.cluster.local
    - localhost
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef: {name: quorate}
---
# The client certificate for backups and `kubectl exec`. Issue a similar one for each application. The common name is the user name.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: quorate-root
spec:
  secretName: quorate-root
  commonName: root
  usages: [digital signature, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef: {name: quorate}
