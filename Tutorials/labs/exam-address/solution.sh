# Tutorials/labs/exam-address/solution.sh: the API server gets an address on which etcd listens. It runs on cp1.
cd /etc/kubernetes/manifests

# 1. etcd runs, and the API server looks for it somewhere else.
crictl ps -a
grep -e --listen-client-urls -e --etcd-servers etcd.yaml kube-apiserver.yaml
sed -i 's/^component:.*/component: kube-apiserver/' "$NODES/answers.txt"

# 2. The kubelet notices the change, and restarts the API server.
sed -i 's|--etcd-servers\?=.*|--etcd-servers=https://127.0.0.1:2379|' kube-apiserver.yaml
until crictl ps --name kube-apiserver | grep -q yes && kubectl get deployments; do sleep 1; done

# Think further: the log would say that the certificate is not valid for the new address. Then etcd needs a new certificate with this
# address, signed by the same CA: delete server.crt and server.key, and run `kubeadm init phase certs etcd-server`.
