// OfflineData.swift: working with a member's files while no server uses them. START HERE.
//
// When a cluster is lost, its files are all that is left of it. This module has the commands for that moment, and for
// the maintenance before it. `etcdutl` has all of them; `etcdctl` has those for snapshots.
//
//     saved snapshot ------+
//                          +--> SavedDatabase --> status             is this file complete? what does it contain?
//     member/snap/db ------+                  --> Restore            a data directory for a new cluster
//                                                    ^
//     damaged directories ----> the module Salvage --+
//
// The formats are those of etcd, so the files can come from etcd 3.0 to 3.7. The result keeps their version, or has
// 3.5 if they are older.
//
// RULES    OfflineData-F1  A command that reads changes nothing.
//          OfflineData-F2  A command that writes locks the files first, as a server does. It checks everything that it
//              can check before its first change.
// READ NEXT  SavedDatabase.swift
// SHOWN BY   OfflineDataTests, and test_backup_and_restore.py and test_etcdutl.py with etcd's own tools
