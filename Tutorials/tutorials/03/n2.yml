name: n2
data-dir: n2.etcd
listen-client-urls: http://localhost:22379
advertise-client-urls: http://localhost:22379
listen-peer-urls: http://localhost:22380
initial-advertise-peer-urls: http://localhost:22380
initial-cluster: n1=http://localhost:2380,n2=http://localhost:22380,n3=http://localhost:32380
wal-file-bytes: 1048576  # Only to keep this tutorial's files small.
