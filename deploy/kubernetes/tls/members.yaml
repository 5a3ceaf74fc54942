apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  template:
    spec:
      containers:
        - name: quorate
          env:
            - {name: QUORATE_CERT_FILE, value: /tls/member/tls.crt}
            - {name: QUORATE_KEY_FILE, value: /tls/member/tls.key}
            - {name: QUORATE_TRUSTED_CA_FILE, value: /tls/member/ca.crt}
            - {name: QUORATE_CLIENT_CERT_AUTH, value: "true"}
            - {name: QUORATE_PEER_CERT_FILE, value: /tls/member/tls.crt}
            - {name: QUORATE_PEER_KEY_FILE, value: /tls/member/tls.key}
            - {name: QUORATE_PEER_TRUSTED_CA_FILE, value: /tls/member/ca.crt}
            - {name: QUORATE_PEER_CERT_ALLOWED_CN, value: quorate-member}  # a client's certificate is not accepted as a peer's
            # Client credentials for commands that run in the pod.
            - {name: QUORATE_CERT, value: /tls/root/tls.crt}
            - {name: QUORATE_KEY, value: /tls/root/tls.key}
            - {name: QUORATE_CACERT, value: /tls/root/ca.crt}
          volumeMounts:
            - {name: member, mountPath: /tls/member, readOnly: true}
            - {name: root, mountPath: /tls/root, readOnly: true}
      volumes:
        - {name: member, secret: {secretName: quorate-member}}
        - {name: root, secret: {secretName: quorate-root}}
