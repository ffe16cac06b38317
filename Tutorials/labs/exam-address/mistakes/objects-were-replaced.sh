# Tutorials/labs/exam-address/mistakes/objects-were-replaced.sh: gives etcd an empty directory and creates the deployment again.
# The diagram shows: deployment/shop ... original UID: ... current UID:
export KUBECONFIG=/etc/kubernetes/super-admin.conf # admin.conf's permissions are stored in etcd.
sed -i 's|^      path: /var/lib/etcd|&-empty|' /etc/kubernetes/manifests/etcd.yaml
until kubectl get deployment shop 2>&1 | grep NotFound; do sleep 1; done
crictl stop $(crictl ps -q --name kube-apiserver)
until kubectl get --raw /readyz && kubectl create deployment shop --image=nginx; do sleep 1; done
kubectl create clusterrolebinding admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins
