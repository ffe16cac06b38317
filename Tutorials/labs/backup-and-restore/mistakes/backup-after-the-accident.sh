# Tutorials/labs/backup-and-restore/mistakes/backup-after-the-accident.sh: the backup does not contain what was lost.
# The diagram shows: request: delete /orders/$REGION/ ... snapshot save backup.db <- too late
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
./accident
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
