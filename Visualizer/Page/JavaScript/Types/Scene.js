// Scene.js: the types that describe a cluster at one moment.
//
// Animations produce scenes, views draw them, and a story's claims test them. Times are in milliseconds.

/** @import * as Replay from "Types/ReplayData.js" */
/** @import * as Sandbox from "Types/SandboxData.js" */

/**
 * @typedef {object} Scene
 * @property {number} time
 * @property {SceneMember[]} members
 * @property {Packet[]} packets
 * @property {Call[]} calls The client's recent requests, with their output so far.
 * @property {Link[]} cutLinks
 * @property {(Replay.ProgressRow & { leader: string, follower: string })[]} progress
 * @property {SceneDisk} [disk] The open disk (DiskAnimation.js).
 * @property {ClusterHealth[]} [clusters] Present once there's an inventory (MachineAnimation.js).
 * @property {Store[]} [backups] The saved snapshots.
 * @property {string} [recoveryCommand] A restore or a forced start that was just typed.
 * @property {boolean} [isConcealed] Whether a repair challenge is hiding the members' state.
 * @property {string[]} [targets] What to highlight (Highlights.js).
 * @property {string[]} [changes] What to underline.
 */

/**
 * The names of two members.
 * @typedef {[string, string]} Link
 */

/**
 * A member without a trace only has the required fields, plus those from its machine.
 * @typedef {object} SceneMember
 * @property {string} name
 * @property {Replay.Role} role
 * @property {number} term Set to -1 if unknown.
 * @property {SceneEntry[]} entries
 * @property {Sandbox.StoredWrite[]} keys The latest revision of each live key, sorted by key.
 * @property {Replay.RevisionRow[]} history
 * @property {number | null} timer The fraction of its election timeout that remains.
 * @property {number | null} lease The time until the lease expires, if a leader has exactly one.
 * @property {boolean} isWriting Whether it's waiting for an fsync.
 * @property {number} [lastIndex]
 * @property {boolean} [isPartial] Whether the trace only shows part of its log.
 * @property {number} [snapshot] The last index that a snapshot has replaced, or 0.
 * @property {string} [vote]
 * @property {number} [revision]
 * @property {Replay.FaultKind} [diskFault]
 * @property {number} [delay]
 * @property {boolean} [isUnrecorded]
 * @property {Replay.TimerRow & { pausedAt: number }} [countdown] What `timer` is computed from.
 * @property {number | null} [leaseEnd] What `lease` is computed from.
 * @property {string} [id]
 * @property {string} [clusterID]
 * @property {Sandbox.Condition} [condition]
 * @property {string} [clusterLabel] The abbreviated cluster ID.
 * @property {boolean} [hasMultipleClusters] Whether the machines belong to different clusters.
 */

/** @typedef {{ index: number, term: number, label: string, state: EntryState }} SceneEntry */

/**
 * In order: only in memory, on disk, committed, and committed but not yet on this member's disk.
 * @typedef {"fresh" | "stored" | "committed" | "unsaved"} EntryState
 */

/**
 * A Raft message, client request or reply that moves across the ring.
 * @typedef {object} Packet
 * @property {string} key Identifies it from frame to frame.
 * @property {string} from A member's name, or empty for the client.
 * @property {string} to
 * @property {number} createdAt When it's created. It may wait for an fsync until `start`.
 * @property {number} start
 * @property {number} end
 * @property {"dot" | "request" | "response" | "rejection" | "entry" | "call"} kind How it's drawn.
 * @property {string} label Its label, which is also how stories refer to it.
 * @property {string} title Its tooltip.
 * @property {Replay.MessageRow & { snapshotTerm?: number }} [message] Client packets omit this and all below.
 * @property {Replay.MessageType} [type]
 * @property {number} [term]
 * @property {boolean} [isLost]
 * @property {boolean} [isRoutine] Whether it carries no news, like a heartbeat.
 */

/**
 * A client request.
 * @typedef {{ text: string, time: number, member?: string, outputs: Output[] }} Call
 */

/**
 * A request's result, from a recording, a live cluster or the sandbox.
 * @typedef {object} Output
 * @property {number} time
 * @property {Sandbox.OutputKind | "noReply"} kind
 * @property {string} text
 * @property {string} detail
 * @property {boolean | Replay.Flag} isError
 */

/**
 * A database or snapshot file, with its history and its live keys.
 * @typedef {{ name: string, revision: number, writes: Sandbox.StoredWrite[], keys: Sandbox.StoredWrite[] }} Store
 */

/** @typedef {Store & Omit<Sandbox.MachineData, "writes">} Machine */

/**
 * A cluster's members, with three counts: all its voters, the healthy ones, and how many a quorum needs.
 * @typedef {Sandbox.ClusterHealthData & { voters: number, working: number, needed: number, hasQuorum: boolean }}
 *   ClusterHealth
 */

/** @typedef {{ time: number, machines: Machine[], clusters: ClusterHealth[], backups: Store[] }} Inventory */

/**
 * `overwritten` is whatever was at the same file offset before this piece was written.
 * @typedef {{ isSynced: boolean, overwritten?: Sandbox.PieceData }} PieceState
 */

/** @typedef {"current" | "older" | "new" | "replaced" | "free" | "damaged"} PageRole */

/** @typedef {Sandbox.RecordData & PieceState} DiskRecord */

/**
 * `colorRole` picks the color. It lags behind `role` until the meta page is fsynced.
 * @typedef {Sandbox.PageData & PieceState & { role: PageRole, colorRole: PageRole }} DiskPage
 */

/** @typedef {DiskRecord | DiskPage} Piece */

/** @typedef {Omit<Sandbox.DiskData, "records" | "pages"> & DiskContents} Disk */

/**
 * `index` has the revisions of each key.
 * @typedef {{ records: DiskRecord[], pages: DiskPage[], index: Map<string, Sandbox.PageRow[]> }} DiskContents
 */

/** @typedef {Disk & DiskHistory} SceneDisk */

/**
 * @typedef {object} DiskHistory
 * @property {{ text: string, reason?: string }} change The caption for the latest change.
 * @property {number} [previousFrameTime] The time of the previous frame.
 * @property {number} [nextFrameTime] The time of the next frame.
 * @property {number} firstFrameTime The time of the oldest frame.
 */

/**
 * How a scene is drawn.
 * @typedef {object} DisplayOptions
 * @property {("roles" | "terms" | "timers" | "logs" | "client")[]} hiddenParts
 * @property {string[]} [minimizedLabels] Packets with these labels are drawn as dots.
 * @property {boolean} [showsRevisions] Show revisions in place of log entries.
 * @property {boolean} [showsClusters]
 * @property {boolean} [asksForMember] Whether clicking a member answers a question.
 * @property {number[]} [indexes] The columns of the log table (LogTable.js).
 * @property {string | null} [matchIndexLeader] The leader whose match indexes that table shows.
 * @property {DiskPart[]} [diskParts]
 * @property {string | null} [openPieceName] The name of the piece whose bytes are shown.
 */

/** @typedef {"log" | "database" | "copies" | "index" | "lookup" | "memory" | "values"} DiskPart */

/**
 * What the user clicked. Exactly one field is set.
 * @typedef {{ member?: string, link?: Link, packet?: Packet, command?: string, time?: number }} Selection
 */

/**
 * What happened, and why.
 * @typedef {{ text: string, reasonPrefix?: string, reason?: string }} Caption
 */

export {};
