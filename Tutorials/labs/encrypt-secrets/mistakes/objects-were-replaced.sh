# Tutorials/labs/encrypt-secrets/mistakes/objects-were-replaced.sh: gets rid of the password along with the rest of etcd's data.
# The diagram shows: namespace/kube-system ... original UID: ... current UID:
export KUBECONFIG=/etc/kubernetes/super-admin.conf # admin.conf's permissions are stored in etcd.
secret=$(kubectl get secret database -o json | grep -v resourceVersion)
sed -i 's|^      path: /var/lib/etcd|&-empty|' /etc/kubernetes/manifests/etcd.yaml
until kubectl get secret database 2>&1 | grep NotFound; do sleep 1; done
crictl stop $(crictl ps -q --name kube-apiserver)
until kubectl get --raw /readyz && kubectl create -f - <<<"$secret"; do sleep 1; done
kubectl create clusterrolebinding admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins
