name: n1
data-dir: n1.etcd
listen-client-urls: https://127.0.0.1:2379
advertise-client-urls: https://127.0.0.1:2379
client-transport-security:
  cert-file: server.crt
  key-file: server.key
  trusted-ca-file: ca.crt
  client-cert-auth: true
wal-file-bytes: 1048576  # Only to keep this tutorial's files small.
