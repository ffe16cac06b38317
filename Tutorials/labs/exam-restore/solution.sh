# Tutorials/labs/exam-restore/solution.sh: save a snapshot, restore the older one and restart the API server. Runs on cp1.
pki=/etc/kubernetes/pki/etcd
ctl() { etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }

# 1. Record the prediction.
sed -i 's/^prediction:.*/prediction: no/' answers.txt

# 2. Back up today's data, then restore the older snapshot into a new directory.
ctl snapshot save /opt/backup/etcd-snapshot.db
etcdutl snapshot restore /opt/backup/previous.db --data-dir /var/lib/etcd-restored

# 3. Only the hostPath needs to change. The kubelet notices and restarts etcd.
sed -i 's|^      path: /var/lib/etcd.*|      path: /var/lib/etcd-restored|; s|--data-dir=.*|--data-dir=/var/lib/etcd|' /etc/kubernetes/manifests/etcd.yaml
until ctl get --keys-only "/registry/deployments/default/$LOST" | grep .; do sleep 0.5; done

# 4. Restart the API server, which is still listing deployments from its cache.
crictl stop $(crictl ps -q --name kube-apiserver)
until kubectl get --raw /readyz && kubectl get deployments | grep "$LOST"; do sleep 1; done

# Think further: a restored directory includes the cluster's member list. Without these flags the list has a single member, which is
# all this cluster needs. If you restored three members that way, you'd get three separate clusters.
