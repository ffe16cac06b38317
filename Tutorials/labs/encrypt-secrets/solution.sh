# Tutorials/labs/encrypt-secrets/solution.sh: encrypts the secrets, and removes their old bytes. It runs on cp1.
pki=/etc/kubernetes/pki/etcd
ctl() { etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }
manifest=/etc/kubernetes/manifests/kube-apiserver.yaml

# 1. A thief needs no tool of etcd.
password=$(grep -a -o 'pw-[0-9a-f]\{12\}' /opt/backup/last-night.db | sort -u)
sed -i "s/^password:.*/password: $password/" answers.txt

# 2. The configuration goes into a directory that the API server mounts.
sed "s|KEY|$(head -c 32 /dev/urandom | base64)|" /opt/encryption.yaml >/etc/kubernetes/pki/encryption.yaml
old=$(crictl ps -aq --name kube-apiserver)
sed -i '/--encryption-provider-config/d; /- kube-apiserver$/a\    - --encryption-provider-config=/etc/kubernetes/pki/encryption.yaml' $manifest
until crictl ps --name kube-apiserver | grep -v "$old" | grep yes; do sleep 0.5; done

# 3. Write each secret again.
kubectl get secrets -A -o json | kubectl replace -f -

# 4. Remove the history. The API server does that itself every five minutes, and may have been faster.
revision=$(ctl endpoint status -w fields | sed -n 's/^"Revision" : //p')
ctl compact --physical "$revision" || true

# 5. The compaction has only freed pages. Remove their bytes from the file.
ctl defrag

# 6. The proof.
ctl snapshot save /opt/backup/clean.db
grep -a -c 'pw-[0-9a-f]\{12\}' /opt/backup/clean.db || true

# Think further: in last-night.db and every other old backup, in the write-ahead log below /var/lib/etcd/member/wal until etcd purges
# that file, and perhaps in free blocks of the disk. So change the password. And the key is on the same machine as etcd: it protects
# backups, but not against somebody who is root there. For that, the provider `kms` keeps the key elsewhere.
