# Tutorials/labs/join-control-plane/mistakes/objects-were-replaced.sh: gets three healthy members by starting an empty cluster.
# The diagram shows: namespace/kube-system ... original UID: ... current UID:
export KUBECONFIG=/etc/kubernetes/super-admin.conf # admin.conf's permissions are stored in etcd.
cluster=cp1=https://10.0.0.11:2380,cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380
for node in cp1 cp2 cp3; do
    nodes enter $node sh -c 'mv /etc/kubernetes/manifests/etcd.yaml /opt; crictl stop $(crictl ps -q --name kube-apiserver)'
done
for node in cp1 cp2 cp3; do
    while nodes enter $node crictl ps -a | grep -q etcd; do sleep 0.5; done
    nodes enter $node rm -r /var/lib/etcd
    nodes enter $node sed -i "s|--initial-cluster=.*|--initial-cluster=$cluster|; /--initial-cluster-state/d" /opt/etcd.yaml
done
for node in cp1 cp2 cp3; do nodes enter $node mv /opt/etcd.yaml /etc/kubernetes/manifests; done
until kubectl get --raw /readyz && kubectl get namespace kube-system; do sleep 1; done
kubectl create clusterrolebinding admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins
