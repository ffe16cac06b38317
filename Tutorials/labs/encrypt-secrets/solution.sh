# Tutorials/labs/encrypt-secrets/solution.sh: encrypt the secrets and remove the old plaintext. Runs on cp1.
pki=/etc/kubernetes/pki/etcd
ctl() { etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }
manifest=/etc/kubernetes/manifests/kube-apiserver.yaml

# 1. An attacker doesn't need any etcd tools to read the backup.
password=$(grep -a -o 'pw-[0-9a-f]\{12\}' /opt/backup/last-night.db | sort -u)
sed -i "s/^password:.*/password: $password/" answers.txt

# 2. Put the configuration in a directory that the API server already mounts.
sed "s|KEY|$(head -c 32 /dev/urandom | base64)|" /opt/encryption.yaml >/etc/kubernetes/pki/encryption.yaml
old=$(crictl ps -aq --name kube-apiserver)
sed -i '/--encryption-provider-config/d; /- kube-apiserver$/a\    - --encryption-provider-config=/etc/kubernetes/pki/encryption.yaml' $manifest
until crictl ps -q --name kube-apiserver | grep -v "$old" && kubectl get --raw /readyz; do sleep 0.5; done

# 3. Rewrite every secret so that it gets encrypted.
kubectl get secrets -A -o json | kubectl replace -f -

# 4. Compact the history. The API server also does this every five minutes, so it may have beaten us to it.
revision=$(ctl endpoint status -w fields | sed -n 's/^"Revision" : //p')
ctl compact --physical "$revision" || true

# 5. Compaction only marks pages as free. Defragment to remove their contents from the file.
ctl defrag

# 6. Check that a new snapshot doesn't contain the password.
ctl snapshot save /opt/backup/clean.db
grep -a -c 'pw-[0-9a-f]\{12\}' /opt/backup/clean.db || true

# Think further: it's in last-night.db and every other old backup, in the write-ahead log under /var/lib/etcd/member/wal until etcd
# purges that segment, and possibly in free disk blocks, so you should change it. The encryption key is also on the same machine as
# etcd, which protects your backups but won't stop someone with root access there. The `kms` provider addresses this by keeping the
# key elsewhere.
