# Tutorials/labs/certificates/solution-with-added-lines.sh: the old flags remain in n1.flags, and the last ones count, also for `labs start`.
source "$FOLDER/create.sh"
member stop
mv n1.etcd data
printf '%s\n' "--data-dir data" "--listen-client-urls $URL" "--advertise-client-urls $URL" \
    "--cert-file server.crt" "--key-file server.key" "--trusted-ca-file ca.crt" --client-cert-auth >>n1.flags
labs start
until ETCDCTL_ENDPOINTS=$URL etcdctl --cacert ca.crt --cert client.crt --key client.key endpoint health; do sleep 0.2; done
