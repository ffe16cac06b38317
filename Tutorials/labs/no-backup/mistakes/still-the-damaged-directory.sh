# Tutorials/labs/no-backup/mistakes/still-the-damaged-directory.sh: expects that a salvage repairs the directory in place.
# The picture shows: etcdutl salvage ... m1.flags: --data-dir=m1.etcd <- not the new directory
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
etcdutl salvage m1.etcd --data-dir salvaged.etcd
