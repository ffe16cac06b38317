// SandboxData.js: the types of the JSON that the simulated cluster sends to the page (Sandbox.swift).
//
// Times are simulated milliseconds, except inside `replay`.

/** @import { Flag, ReplayData } from "Types/ReplayData.js" */

/**
 * @typedef {object} SandboxData
 * @property {ReplayData} replay
 * @property {{ id: string, name: string }[]} members The ID and machine name of each member in the replay.
 * @property {number} end How far the simulation has run.
 * @property {number} latency The one-way network latency.
 * @property {CommandLine[]} commands
 * @property {{ entry: string, text: string }[]} entryLabels Labels for log entries. `entry` has the form "index@term".
 * @property {{ time: number, text: string }[]} lostWrites The first acknowledged write that was lost, if any.
 * @property {Flag} reusesIndexes Whether a log has started over, after a restore or with a wiped disk.
 * @property {InventoryData[]} inventories One for each change, once operator commands are in use.
 * @property {StoredWrite[]} writes
 * @property {{ time: number, disk: DiskData | { member: "" } }[]} diskFrames The open disk after each change.
 * @property {PieceData[]} pieces
 */

/**
 * A command and its output.
 * @typedef {object} CommandLine
 * @property {string} text
 * @property {number} time
 * @property {string} member The member that a request was sent to. Empty for other commands.
 * @property {number} pendingUntil When the command stops waiting for a result, as far as we know. 0 if it doesn't wait.
 * @property {Flag} isAutomatic Whether another command, such as `load`, made this request.
 * @property {Flag} isRecovery Whether it restored a backup or forced a new cluster.
 * @property {OutputData[]} outputs
 */

/**
 * @typedef {object} OutputData
 * @property {number} time
 * @property {OutputKind} kind
 * @property {string} text What the prompt prints.
 * @property {string} detail The same without boilerplate, such as a lease ID or the prefix of an error.
 * @property {Flag} isError
 * @property {Flag} isTable
 */

/**
 * See CommandOutput.swift.
 * @typedef {"text" | "lease" | "compacted" | "memberAdded" | "memberPromoted" | "memberRemoved" | "snapshotSaved" |
 *   "putEvent" | "error" | "invalidCommand" | "timeout" | "watchCompacted"} OutputKind
 */

/**
 * What an operator could see at one moment.
 * @typedef {object} InventoryData
 * @property {number} time
 * @property {MachineData[]} machines
 * @property {ClusterHealthData[]} clusters
 * @property {StoreData[]} backups The saved snapshots.
 */

/**
 * The contents of a machine's database or of a snapshot file.
 * @typedef {object} StoreData
 * @property {string} name
 * @property {number} revision
 * @property {number[]} writes Indexes into the sandbox's `writes`.
 */

/**
 * A machine, with its member ID and cluster ID.
 * @typedef {StoreData & { id: string, clusterID: string, condition?: Condition }} MachineData
 */

/**
 * Why a member is down. Absent if it's running, or has merely stopped or crashed.
 * @typedef {"notStarted" | "restored" | "diskLost" | "removed"} Condition
 */

/**
 * @typedef {object} ClusterHealthData
 * @property {string} clusterID
 * @property {string} upToDateLeader The leader's name if it's up to date, and otherwise empty.
 * @property {MemberHealth[]} members
 */

/**
 * A member is healthy if it's running, reachable and able to write to its disk.
 * @typedef {{ name: string, isLearner: Flag, isHealthy: Flag }} MemberHealth
 */

/**
 * A put, or a deletion if it has no value.
 * @typedef {{ revision: number, key: string, value?: string }} StoredWrite
 */

/**
 * A member's files at one moment. The arrays hold piece IDs. A missing or corrupt file leaves fields out.
 * @typedef {object} DiskData
 * @property {string} member
 * @property {string} startupError Why the member couldn't start, or empty.
 * @property {string} repairMessage How it repaired its WAL on startup, or empty.
 * @property {number[]} unsyncedIDs The pieces that a power failure could lose.
 * @property {string} [walSegment] The name of the last WAL segment.
 * @property {number[]} [records]
 * @property {number[]} [pages]
 * @property {string} [databaseError] The first inconsistency in the database, or empty.
 * @property {0 | 1} [currentMeta] The current meta page.
 * @property {number[]} [currentPageIDs] The pages in its tree.
 * @property {number[]} [newPageIDs] The pages written since it became current.
 * @property {number[]} [replacedPageIDs] The pages that only the older tree uses.
 */

/**
 * A piece of a file: a WAL record or a database page.
 * @typedef {RecordData | PageData} PieceData
 */

/**
 * @typedef {object} PieceBytes
 * @property {number} id Changes whenever the bytes do.
 * @property {number} start The offset in the file.
 * @property {number} end
 * @property {string} hex The bytes, without trailing zeros.
 * @property {Field[]} fields
 */

/** @typedef {PieceBytes & RecordDetails} RecordData */

/**
 * Only valid records have the optional fields.
 * @typedef {object} RecordDetails
 * @property {"entry" | "record" | "torn" | "damaged" | "unread"} type
 * @property {string} [title] A label for its content, such as "put x".
 * @property {string} [kind] A label for what it is, such as "entry 5".
 * @property {Flag} [isSyncMark]
 */

/** @typedef {PieceBytes & PageDetails} PageData */

/**
 * @typedef {object} PageDetails
 * @property {"meta" | "buckets" | "branch" | "leaf" | "unused"} type
 * @property {number} page
 * @property {number} [transaction] Only present in a valid meta page.
 * @property {number[]} children Page numbers.
 * @property {PageRow[]} rows
 */

/** @typedef {{ key: string, revision: number, isTombstone: Flag }} PageRow */

/**
 * An annotated byte range within a piece.
 * @typedef {object} Field
 * @property {[number, number]} range
 * @property {string} name
 * @property {string} value
 * @property {"other" | "elementHeader" | "bucket" | "revision" | "tombstone" | "key" | "value"} role
 * @property {number} revision The main revision of a revision or a tombstone, and otherwise 0.
 */

export {};
