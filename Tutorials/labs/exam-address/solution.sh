# Tutorials/labs/exam-address/solution.sh: point the API server at a URL that etcd listens on. Runs on cp1.
cd /etc/kubernetes/manifests

# 1. etcd is running, but the API server is looking for it at the wrong address.
crictl ps -a
grep -e --listen-client-urls -e --etcd-servers etcd.yaml kube-apiserver.yaml
sed -i 's/^component:.*/component: kube-apiserver/' "$NODES/answers.txt"

# 2. Fix the manifest. The kubelet notices the change and restarts the API server.
sed -i 's|--etcd-servers\?=.*|--etcd-servers=https://127.0.0.1:2379|' kube-apiserver.yaml
until kubectl get --raw /readyz && kubectl get deployments; do sleep 1; done

# Think further: the logs would say that the certificate isn't valid for the new address. etcd would need a new certificate that
# includes the address and is signed by the same CA. To get one, delete server.crt and server.key and run
# `kubeadm init phase certs etcd-server`.
