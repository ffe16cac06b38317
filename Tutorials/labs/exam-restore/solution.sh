# Tutorials/labs/exam-restore/solution.sh: both parts of the task, and a restart of the API server. It runs on cp1.
pki=/etc/kubernetes/pki/etcd
ctl() { etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }

# 1. The prediction.
sed -i 's/^prediction:.*/prediction: no/' answers.txt

# 2. Save the data of today, and restore the older data next to it.
ctl snapshot save /opt/backup/etcd-snapshot.db
etcdutl snapshot restore /opt/backup/previous.db --data-dir /var/lib/etcd-restored

# 3. Only the path under hostPath changes. The kubelet sees this, and restarts etcd.
sed -i 's|^      path: /var/lib/etcd.*|      path: /var/lib/etcd-restored|; s|--data-dir=.*|--data-dir=/var/lib/etcd|' /etc/kubernetes/manifests/etcd.yaml
until ctl get --keys-only "/registry/deployments/default/$LOST" | grep .; do sleep 0.5; done

# 4. The API server still lists deployments from its memory.
crictl stop kube-apiserver
until crictl ps --name kube-apiserver | grep -q yes && kubectl get deployments | grep "$LOST"; do sleep 1; done

# Think further: a restored directory contains the list of the cluster's members. Without these flags, the list has one member, which
# is the whole cluster here. Three members restored like this would be three clusters.
