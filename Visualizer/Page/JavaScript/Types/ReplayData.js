// ReplayData.js: the types of the JSON that Replay.swift writes.
//
// A replay is a table of contents followed by chapters. A chapter holds tables of rows, and each row is true for a
// range of events. Times are microseconds since the first event.
//
// The files in this directory only contain types, so no page includes them. test_page_types.py checks real output
// against the types of everything that Swift sends.

/**
 * A boolean, as Swift sends it.
 * @typedef {0 | 1} Flag
 */

/**
 * An index into a recording's `members`, or -1 for none.
 * @typedef {number} MemberIndex
 */

/**
 * The position of an event in its recording, or -1 for none.
 * @typedef {number} EventNumber
 */

/**
 * A whole replay. The chapters of the first recording come first.
 * @typedef {[Contents, ...EncodedChapter[]]} ReplayData
 */

/**
 * The table of contents.
 * @typedef {object} Contents
 * @property {string} title
 * @property {Flag} isQuiz Whether the user has to predict votes and commits before seeing them.
 * @property {number} chapterLength The maximum number of events in a chapter.
 * @property {EventNumber} [firstDifference] The first event at which two recordings differ. Absent if there's only one.
 * @property {Recording[]} recordings One run, or two that are shown side by side.
 */

/**
 * The summary of one run.
 * @typedef {object} Recording
 * @property {string} title
 * @property {number} eventCount The number of events.
 * @property {number} end The time of the last event.
 * @property {Flag} hasTimes Whether the trace has timestamps. If not, all times are logical.
 * @property {string[]} members The members' names.
 * @property {MemberIndex[]} inferredMembers The members whose state was inferred rather than recorded.
 * @property {string[]} footnotes Caveats to show with the run.
 * @property {Code} code
 * @property {TimelineItem[]} timeline
 * @property {number[]} chapterTimes The start time of each chapter.
 */

/**
 * The server's code behind a recording's events.
 * @typedef {object} Code
 * @property {string} version A sentence that says which version the code is from.
 * @property {string} reasonForNone Why no event has code, or empty.
 * @property {CodeSite[]} sites
 * @property {{ name: string, path: string, declarationLine: number, lines: CodeLine[] }[]} functions
 */

/**
 * A function and its deciding line, which is -1 if the traces don't say. `isWaiting` means that a request has got no
 * further than this.
 * @typedef {{ name: string, functionName: string, line: number, isWaiting: Flag }} CodeSite
 */

/**
 * A line of code, or a paragraph of a comment, whose number is -1. Each of its `texts` has one of the `styles`.
 * @typedef {{ number: number, indentation: number, styles: string[], texts: string[] }} CodeLine
 */

/**
 * An interval on the timeline. TimelineStrip.swift describes each kind.
 * @typedef {object} TimelineItem
 * @property {"role" | "fault" | "outage" | "load" | "omitted" | "note" | "episode" | "call"} kind
 * @property {number} start
 * @property {number} end
 * @property {string} member A member's name, or empty.
 * @property {string[]} texts Labels, longest first. For a call: the command, the result and the latency.
 * @property {"" | "leader" | "follower" | "leaderless" | "inactive" | "milestone" | "lost" | "ok" | "failed" | "open"} style
 * @property {number} number The term of a role, or the episode number of an episode or a call.
 * @property {1} [isUnknown] Set on a role if the traces don't show the member's state.
 * @property {1} [namesLeader] Set on a note that says who leads which term.
 * @property {1} [endsWithLatency] Set on a note that ends with its request's latency.
 * @property {{ kind: "text" | "error" | "timeout" | "noReply", detail: string }} [reply] A call's result.
 */

/**
 * A chapter in its compact form, which ChapterRows.js decodes.
 * @typedef {object} EncodedChapter
 * @property {Record<string, EncodedTable>} tables
 * @property {string[]} texts Each distinct string, listed once.
 */

/**
 * @typedef {object} EncodedTable
 * @property {string[]} columns
 * @property {string[]} textColumns The columns whose values are indexes into the chapter's `texts`.
 * @property {(number | number[])[][]} rows
 */

/**
 * The decoded tables of a replay that was made for the ring alone, as the live page usually requests.
 * @typedef {object} RingTables
 * @property {BriefEvent[]} events
 * @property {MessageRow[]} messages
 * @property {QuestionRow[]} questions
 * @property {RoleRow[]} roles
 * @property {MemberRow<{ kind: FaultKind }>[]} faults
 * @property {Row<{ member: MemberIndex }>[]} unrecorded The members whose traces don't cover these events.
 * @property {LogRow[]} logs
 * @property {EntryRow[]} entries
 * @property {MemberRow<{ first: number, last: number }>[]} conflicts Entries that differ from the leader's.
 * @property {TimerRow[]} timers
 * @property {MemberRow<{ candidate: MemberIndex }>[]} votes
 * @property {MemberRow<{ peer: MemberIndex }>[]} cutLinks
 * @property {MemberRow<{ milliseconds: number }>[]} delays Injected network delays.
 * @property {ProgressRow[]} progress
 * @property {HeadlineRow[]} headlines
 * @property {StoreRow[]} stores
 * @property {RevisionRow[]} revisions
 * @property {LeaseRow[]} leases
 * @property {WatcherRow[]} watchers
 */

/**
 * The decoded tables of a full replay.
 * @typedef {Omit<RingTables, "events"> & DetailTables} Tables
 */

/** @typedef {{ events: EventRow[], requests: RequestRow[], latencyPhases: LatencyRow[] }} DetailTables */

/**
 * A row that holds from `startEvent` up to, but not including, `endEvent`.
 * @template Columns
 * @typedef {{ startEvent: EventNumber, endEvent: EventNumber } & Columns} Row
 */

/**
 * A row about one member.
 * @template Columns
 * @typedef {Row<{ member: MemberIndex } & Columns>} MemberRow
 */

/**
 * An event without its details. `startEvent` is its number.
 * @typedef {MemberRow<BriefEventColumns>} BriefEvent
 */

/**
 * @typedef {object} BriefEventColumns
 * @property {number} time
 * @property {string} kind The name of its trace event.
 * @property {string} site The name of the `CodeSite` that decided it, or empty.
 * @property {string} text The sentence that describes it. In `RingTables`, it's empty unless the event has a site.
 * @property {Flag} isMajor Whether it's shown by default.
 */

/** @typedef {BriefEvent & EventDetails} EventRow */

/**
 * An event as the views use it. ChapterRows.js adds its number.
 * @typedef {EventRow & { number: EventNumber }} ReplayEvent
 */

/**
 * @typedef {object} EventDetails
 * @property {number} epoch Identifies the trace record, together with `member` and `sequence`.
 * @property {number} sequence
 * @property {string} symbol What marks it in the sequence diagram and the caption.
 * @property {Flag} hasGenericSymbol Whether this kind of event has no symbol of its own, and just gets a dot.
 * @property {string} colorClass The CSS class for its color.
 * @property {EventNumber} cause
 * @property {string} reasonPrefix The words that introduce `reason`.
 * @property {string} reason A description of the cause, or empty.
 * @property {Flag} isInferred Whether the cause was inferred from the order of events.
 * @property {"" | "election" | "crash" | "commit" | "error"} category The jump button that stops here.
 * @property {number} term The term that the event mentions, or 0.
 * @property {string} key The key that it mentions, or empty.
 * @property {MessageKind | ""} messageKind Empty unless the event is about a message.
 * @property {MemberIndex} peer The other end of that message.
 */

/** @typedef {"vote" | "append" | "heartbeat" | "snapshot" | "read" | "other"} MessageKind */

/**
 * @typedef {"app" | "appResp" | "vote" | "voteResp" | "preVote" | "preVoteResp" | "heartbeat" | "heartbeatResp" |
 *   "snap" | "prop" | "transferLeader" | "timeoutNow" | "readIndex" | "readIndexResp" | "other"} MessageType
 */

/**
 * A Raft message that `member` sent.
 * @typedef {MemberRow<MessageColumns>} MessageRow
 */

/**
 * @typedef {object} MessageColumns
 * @property {MemberIndex} receiver
 * @property {EventNumber} departureEvent When it leaves the sender, which may first have to wait for an fsync.
 * @property {Flag} isSent Whether it ever leaves.
 * @property {EventNumber} arrivalEvent
 * @property {"received" | "lost" | "neverSent" | "notRecorded"} delivery
 * @property {MessageKind} kind
 * @property {MessageType} type
 * @property {string} label
 * @property {Flag} isRejection
 * @property {Flag} isResponse
 * @property {Flag} isForRead Whether it's part of a ReadIndex round.
 * @property {number} term
 * @property {number} index
 * @property {number} logTerm
 * @property {number} entries How many entries it carries.
 * @property {number} commit
 * @property {number} hint In a rejected append, the last index at which the logs might match.
 * @property {number} snapshotIndex
 */

/**
 * @typedef {"leader" | "follower" | "candidate" | "pre-candidate" | "learner" | "paused" | "down" | "unknown"} Role
 */

/** @typedef {MemberRow<RoleColumns>} RoleRow */

/**
 * @typedef {object} RoleColumns
 * @property {Role} role
 * @property {number} term Set to -1 if unknown.
 * @property {Flag} isRemoved Whether the member has stopped because it was removed from the cluster.
 */

/** @typedef {"cutLinks" | "slowDisk" | "hungDisk"} FaultKind */

/**
 * The indexes of a member's Raft log. `commit`, `durable` and `applied` are -1 if unknown.
 * @typedef {MemberRow<LogColumns>} LogRow
 */

/**
 * @typedef {object} LogColumns
 * @property {number} first
 * @property {number} last
 * @property {Flag} isComplete Whether the trace shows the entire log.
 * @property {number} commit
 * @property {number} durable
 * @property {number} applied
 */

/**
 * An entry in a member's Raft log.
 * @typedef {MemberRow<EntryColumns>} EntryRow
 */

/**
 * @typedef {object} EntryColumns
 * @property {number} index
 * @property {number} term
 * @property {"request" | "empty" | "confChange"} type
 * @property {string} command Its label in the detailed view.
 * @property {string} label Its label in the ring, such as "x=1". Empty if its content is unknown.
 * @property {Flag} beginsTerm
 */

/**
 * An election timer, with its full length. The messages that would restart it are missing from the time `knownUntil`
 * on, which is -1 if none are.
 * @typedef {MemberRow<{ milliseconds: number, knownUntil: number }>} TimerRow
 */

/**
 * What a leader knows about a follower's log.
 * @typedef {MemberRow<{ peer: MemberIndex, match: number, next: number }>} ProgressRow
 */

/**
 * The ring's caption for an important event.
 * @typedef {Row<{ text: string, grantsVote: Flag }>} HeadlineRow
 */

/**
 * A decision for the user to predict.
 * @typedef {Row<{ text: string, isYes: Flag, explanation: string }>} QuestionRow
 */

/**
 * A member's MVCC store.
 * @typedef {MemberRow<StoreColumns>} StoreRow
 */

/**
 * @typedef {object} StoreColumns
 * @property {number} revision
 * @property {number} compactedRevision
 * @property {number} unknownKeyCount How many keys it started with that no event describes.
 * @property {number[]} untracedFirst The first revision of each range that no event describes.
 * @property {number[]} untracedLast The last revision of each of those ranges.
 */

/**
 * One revision of a key.
 * @typedef {MemberRow<RevisionColumns>} RevisionRow
 */

/**
 * @typedef {object} RevisionColumns
 * @property {string} key
 * @property {string} value
 * @property {number} revision
 * @property {number} version
 * @property {Flag} isDeletion
 * @property {string} lease The lease ID in hexadecimal, or empty.
 */

/**
 * A lease, with its TTL in seconds.
 * @typedef {MemberRow<{ lease: string, ttl: number }>} LeaseRow
 */

/** @typedef {MemberRow<WatcherColumns>} WatcherRow */

/**
 * @typedef {object} WatcherColumns
 * @property {string} name
 * @property {string} keys A description of the watched range.
 * @property {number} eventCount How many events it has been sent.
 * @property {number} revision
 * @property {Flag} isSynced
 */

/**
 * A client request that `member` received.
 * @typedef {MemberRow<RequestColumns>} RequestRow
 */

/**
 * @typedef {object} RequestColumns
 * @property {number} number The sequence number of its arrival in the member's trace.
 * @property {string} command
 * @property {string} key
 * @property {Flag} hasAllEvents Whether `events` has all of them, and not just the arrival and the reply.
 * @property {EventNumber[]} events
 * @property {EventNumber} replyEvent
 * @property {string} latency Its formatted latency, or empty.
 */

/**
 * One phase of the request that has the same `startEvent`.
 * @typedef {Row<{ name: string, nanoseconds: number, duration: string, colorClass: string }>} LatencyRow
 */

export {};
