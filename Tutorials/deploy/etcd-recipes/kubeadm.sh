# Tutorials/deploy/etcd-recipes/kubeadm.sh: the functions that the kubeadm recipes share. Source it on a control plane node.

fail() { echo "STOP: $*" >&2; return 1; }

# Refuses a node whose certificates kubeadm doesn't manage.
check_kubeadm() (
    cd /etc/kubernetes && ls pki/ca.key > /dev/null &&
        grep -qs 'cert-file=/etc/kubernetes/pki/apiserver.crt' {manifests,stopped}/kube-apiserver.yaml &&
        ! grep -sE -e '--(peer-)?cert-file|--config-file' {manifests,stopped}/etcd.yaml |
            grep -vE '=/etc/kubernetes/pki/etcd/(server|peer).crt' && exit
    fail "This node doesn't use kubeadm's default certificates. Renew them with the tool that issued them."
)

# Checks NAME, PEER_URL, CLUSTER and DATA against etcd's manifest.
check_manifest() (set -eu
    manifest=$(ls /etc/kubernetes/{manifests,stopped}/etcd.yaml 2> /dev/null | grep -m1 .) ||
        fail "This node has no stacked etcd. Follow 'Restore a cluster from a snapshot' instead."
    grep -q "path: $DATA/*$" $manifest || fail "etcd's manifest doesn't mount $DATA. Correct step 2."
    ! grep -iE 'wal.dir|config.file|subPath' $manifest || fail "This recipe doesn't handle that setting. Restore by hand instead."
    grep -q "mountPath: $(sed -n 's/.*--data-dir=//p' $manifest)/*$" $manifest ||
        fail "--data-dir isn't a mountPath. Restore by hand instead."
    for flag in name=$NAME initial-advertise-peer-urls=$PEER_URL; do
        grep -qe "--$flag$" $manifest || fail "etcd's manifest doesn't have --$flag. Correct step 2."
    done
    # The first node's manifest lists only that node, however many joined later, so we have to ask.
    [[ $CLUSTER = *,* || ${ONLY_NODE-} = yes ]] ||
        fail "CLUSTER lists only one node. Add the others in step 2, or set ONLY_NODE=yes if there are none or they're powered off."
)

# Moves the static pods' manifests to /etc/kubernetes/stopped, and waits for the kubelet to stop their containers.
stop_control_plane() (set -eu
    cd /etc/kubernetes
    crictl ps > /dev/null || fail "crictl doesn't work, so we can't tell whether etcd is running."
    mkdir -p stopped
    for file in manifests/{etcd,kube-*}.yaml; do [ ! -e $file ] || mv $file stopped/; done
    while sleep 1; do
        running=$(crictl ps -q --name '^(etcd|kube-(apiserver|controller-manager|scheduler))$') || fail "crictl failed."
        [ "$running" ] || break
    done
)

# Moves the manifests back, and waits until the API server is ready.
start_control_plane() (set -eu
    find /etc/kubernetes/stopped -name '*.yaml' -exec mv {} /etc/kubernetes/manifests/ ';'
    until kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz --request-timeout 10s; do sleep 2; done
)
