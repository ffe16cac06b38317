# Tutorials/labs/backup-and-restore/mistakes/an-unusable-backup.sh: cuts off the backup after restoring it.
# The diagram shows: snapshot save backup.db
source "$FOLDER/solution.sh"
truncate -s -5000 backup.db
