// OfflineData.swift: inspecting and restoring a member's files while no server is using them. START HERE.
//
// When you lose a cluster, its files are all you have left. This module has the commands for disaster recovery and for
// routine offline maintenance. `etcdutl` includes all of them, and `etcdctl` includes the snapshot commands.
//
//     saved snapshot ------+
//                          +--> SavedDatabase --> status             is this file complete? what does it contain?
//     member/snap/db ------+                  --> Restore            a data directory for a new cluster
//                                                    ^
//     corrupt directories ----> the Salvage module --+
//
// We use etcd's file formats, so the input can come from any etcd release from 3.0 to 3.7. The output keeps the input's
// version, except that anything older than 3.5 is upgraded to 3.5.
//
// RULES    OfflineData-F1  A command that inspects files never modifies them.
//          OfflineData-F2  A command that writes locks the files first, just as a server does. It validates everything
//              it can before making its first change.
// READ NEXT  SavedDatabase.swift
// SHOWN BY   OfflineDataTests, plus test_backup_and_restore.py and test_etcdutl.py, which use etcd's own tools
