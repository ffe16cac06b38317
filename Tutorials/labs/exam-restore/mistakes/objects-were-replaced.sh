# Tutorials/labs/exam-restore/mistakes/objects-were-replaced.sh: goes back to today's data and imitates the restore with kubectl.
# The diagram shows: deployment/$LOST ... original UID: ... current UID:
sed -i 's|etcd-restored|etcd|' /etc/kubernetes/manifests/etcd.yaml
until kubectl create deployment "$LOST" --image=nginx; do sleep 1; done
crictl stop $(crictl ps -q --name kube-apiserver)
until kubectl get --raw /readyz; do sleep 1; done
for name in $(kubectl get deployments -o 'jsonpath={.items[*].metadata.name}'); do
    grep -q "/registry/deployments/default/$name" /opt/backup/previous.db || kubectl delete deployment "$name"
done
