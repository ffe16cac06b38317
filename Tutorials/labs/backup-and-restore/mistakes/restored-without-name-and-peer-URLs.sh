# Tutorials/labs/backup-and-restore/mistakes/restored-without-name-and-peer-URLs.sh: three clusters of one member each.
# The diagram shows: becomes leader ... becomes leader ... becomes leader in term 2 <- three leaders
sed -i 's/^prediction:.*/prediction: no/' answers.txt
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident
member stop
for name in n1 n2 n3; do
    etcdutl snapshot restore backup.db --data-dir "$name-restored.etcd"
    sed -i "s/^--data-dir=.*/--data-dir=$name-restored.etcd/" "$name.flags"
done
member start
until etcdctl endpoint health; do sleep 0.2; done
