apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorate-backup
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - name: backup
              env:
                - {name: QUORATE_CERT, value: /tls/root/tls.crt}
                - {name: QUORATE_KEY, value: /tls/root/tls.key}
                - {name: QUORATE_CACERT, value: /tls/root/ca.crt}
              volumeMounts:
                - {name: root, mountPath: /tls/root, readOnly: true}
          volumes:
            - {name: root, secret: {secretName: quorate-root}}
