// main.go: etcd's Raft library as a student's program, for test_correct_students.py.
//
// Each message carries the library's own message in the field `raw`, and shows the examiner what the protocol asks for.
// Heartbeats are of the type `other`. Timers belong to the examiner, so the library never ticks as a follower.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"slices"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

type object = map[string]any

type command struct {
	Type, Key, Value               string
	ID, Client, Sequence, Revision int
	Members                        []uint64
}

type input struct {
	command
	Term, Vote, Commit uint64
	Raw                []byte
	Entries            []struct{ Raw []byte }
	Snapshot           *struct{ Raw []byte }
}

type member struct {
	*raft.MemoryStorage
	node                 *raft.RawNode
	id, applied          uint64
	voters               pb.ConfState
	puts, watches, ready []command
	// The requests that wait here, and the index that each get in `ready` waits for.
	waiting   map[int]command
	readIndex map[int]uint64
	effects   []object
}

func must[Value any](value Value, err error) Value {
	if err != nil {
		panic(err)
	}
	return value
}

func (m *member) emit(kind string, fields object) {
	fields["type"] = kind
	m.effects = append(m.effects, fields)
}

// InitialState and Snapshot describe the state machine as it is now. A stored snapshot may lack a new member.
func (m *member) InitialState() (pb.HardState, pb.ConfState, error) {
	state, _, err := m.MemoryStorage.InitialState()
	return state, m.voters, err
}

func (m *member) Snapshot() (pb.Snapshot, error) {
	place := pb.SnapshotMetadata{Index: m.applied, Term: must(m.Term(m.applied)), ConfState: m.voters}
	return pb.Snapshot{Data: must(json.Marshal(m.puts)), Metadata: place}, nil
}

func (m *member) boot() {
	m.node = must(raft.NewRawNode(&raft.Config{
		ID: m.id, ElectionTick: 1 << 20, HeartbeatTick: 1, Storage: m, Applied: m.applied, MaxSizePerMsg: 300, MaxInflightMsgs: 8,
		PreVote: true, DisableProposalForwarding: true, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)}}))
}

func start(in input) *member {
	m := &member{MemoryStorage: raft.NewMemoryStorage(), id: uint64(in.ID), voters: pb.ConfState{Voters: in.Members},
		waiting: map[int]command{}, readIndex: map[int]uint64{}}
	if in.Snapshot != nil {
		var snapshot pb.Snapshot
		snapshot.Unmarshal(in.Snapshot.Raw)
		m.restore(snapshot)
	}
	for _, stored := range in.Entries {
		var entry pb.Entry
		entry.Unmarshal(stored.Raw)
		m.Append([]pb.Entry{entry})
	}
	m.SetHardState(pb.HardState{Term: in.Term, Vote: in.Vote, Commit: max(in.Commit, m.applied)})
	m.boot()
	return m
}

func (m *member) restore(snapshot pb.Snapshot) {
	m.ApplySnapshot(snapshot)
	m.applied, m.voters, m.puts = snapshot.Metadata.Index, snapshot.Metadata.ConfState, nil
	json.Unmarshal(snapshot.Data, &m.puts)
}

func (m *member) step(in input, line []byte) {
	before := m.node.BasicStatus()
	switch in.Type {
	case "timeout":
		m.node.Campaign()
	case "heartbeat":
		m.node.Tick()
	case "compact":
		m.emit("saveSnapshot", object{"snapshot": shown(must(m.Snapshot()))})
		m.Compact(m.applied)
	case "watch":
		m.watches = append(m.watches, in.command)
	case "put", "get", "change":
		m.waiting[in.ID] = in.command
		if before.RaftState != raft.StateLeader || !m.request(in.command, line) {
			m.emit("reply", object{"id": in.ID, "ok": false})
		}
	default:
		var message pb.Message
		message.Unmarshal(in.Raw)
		m.node.Step(message)
		isLeaders := message.Type == pb.MsgApp || message.Type == pb.MsgHeartbeat || message.Type == pb.MsgSnap
		if isLeaders && message.Term >= before.Term {
			m.emit("resetTimer", object{})
		}
	}
}

func (m *member) request(c command, line []byte) bool {
	switch c.Type {
	case "put":
		return m.node.Propose(line) == nil
	case "get":
		m.node.ReadIndex([]byte(fmt.Sprint(c.ID)))
		return true
	}
	// The library would replace a change that comes too early by an empty entry, and not tell us.
	if m.applied < must(m.LastIndex()) {
		return false
	}
	change := pb.ConfChange{Context: line}
	for id := uint64(1); id <= 5; id++ {
		if is, was := slices.Contains(c.Members, id), slices.Contains(m.voters.Voters, id); is != was {
			change.NodeID, change.Type = id, map[bool]pb.ConfChangeType{true: pb.ConfChangeAddNode, false: pb.ConfChangeRemoveNode}[is]
		}
	}
	return m.node.ProposeConfChange(change) == nil
}

func shown(snapshot pb.Snapshot) object {
	place := snapshot.Metadata
	return object{"index": place.Index, "term": place.Term, "members": place.ConfState.Voters, "raw": must(snapshot.Marshal())}
}

func content(entry pb.Entry) (line json.RawMessage, change pb.ConfChange) {
	if entry.Type == pb.EntryConfChange {
		change.Unmarshal(entry.Data)
		return change.Context, change
	}
	return append(line, entry.Data...), change
}

func listed(entries []pb.Entry) (list []object) {
	for _, entry := range entries {
		line, _ := content(entry)
		list = append(list, object{"term": entry.Term, "command": line, "raw": must(entry.Marshal())})
	}
	return list
}

func (m *member) send(message pb.Message) {
	kind, fields := "other", object{}
	switch message.Type {
	case pb.MsgVote, pb.MsgPreVote:
		kind, fields = "vote", object{"lastIndex": message.Index, "lastTerm": message.LogTerm, "pre": message.Type == pb.MsgPreVote}
	case pb.MsgVoteResp, pb.MsgPreVoteResp:
		kind, fields = "voteReply", object{"granted": !message.Reject, "pre": message.Type == pb.MsgPreVoteResp}
		if message.Type == pb.MsgVoteResp && !message.Reject {
			m.emit("resetTimer", object{})
		}
	case pb.MsgApp:
		kind, fields = "append", object{"prevIndex": message.Index, "prevTerm": message.LogTerm, "commit": message.Commit, "entries": listed(message.Entries)}
	case pb.MsgAppResp:
		// The answer to an old leader has index 0.
		kind, fields = "appendReply", object{"ok": !message.Reject && message.Index > 0, "index": message.Index}
	case pb.MsgSnap:
		kind, fields = "snapshot", object{"snapshot": shown(message.Snapshot)}
		m.node.ReportSnapshot(message.To, raft.SnapshotFailure) // or the library would never repeat it
	}
	fields["to"], fields["term"], fields["raw"] = message.To, message.Term, must(message.Marshal())
	m.emit(kind, fields)
}

func (m *member) value(key string, revision int) (value string) {
	for _, put := range m.puts[:min(revision-1, len(m.puts))] {
		if put.Key == key {
			value = put.Value
		}
	}
	return value
}

func (m *member) apply(entry pb.Entry) {
	m.applied = entry.Index
	m.emit("apply", object{"index": entry.Index})
	var c command
	line, change := content(entry)
	json.Unmarshal(line, &c)
	place := slices.IndexFunc(m.puts, func(put command) bool { return c.Client != 0 && put.Client == c.Client && put.Sequence == c.Sequence })
	if c.Type == "change" {
		m.voters = *m.node.ApplyConfChange(change)
	} else if c.Type == "put" && place < 0 {
		place, m.puts = len(m.puts), append(m.puts, c)
	}
	if _, waits := m.waiting[c.ID]; waits {
		m.emit("reply", object{"id": c.ID, "ok": true, "value": m.value(c.Key, max(1, place+1)), "revision": place + 2})
	}
}

func (m *member) handle(ready raft.Ready) {
	state, _, _ := m.InitialState()
	if !raft.IsEmptyHardState(ready.HardState) {
		// The term is saved before the entries of its leader, and the commit index after them.
		m.emit("save", object{"term": ready.Term, "vote": ready.Vote, "commit": state.Commit})
	}
	if !raft.IsEmptySnap(ready.Snapshot) {
		m.emit("saveSnapshot", object{"snapshot": shown(ready.Snapshot)})
		m.restore(ready.Snapshot)
	}
	if len(ready.Entries) > 0 {
		m.emit("write", object{"index": ready.Entries[0].Index, "entries": listed(ready.Entries)})
		m.Append(ready.Entries)
	}
	// A leader shows its commit index before a restart can.
	for _, entry := range ready.CommittedEntries {
		m.apply(entry)
	}
	if !raft.IsEmptyHardState(ready.HardState) {
		m.emit("save", object{"term": ready.Term, "vote": ready.Vote, "commit": m.applied})
		m.SetHardState(pb.HardState{Term: ready.Term, Vote: ready.Vote, Commit: m.applied})
	}
	for _, message := range ready.Messages {
		m.send(message)
	}
	for _, read := range ready.ReadStates {
		var id int
		fmt.Sscan(string(read.RequestCtx), &id)
		m.ready, m.readIndex[id] = append(m.ready, m.waiting[id]), read.Index
	}
	m.node.Advance(ready)
}

func (m *member) serve() {
	for ; len(m.ready) > 0 && m.readIndex[m.ready[0].ID] <= m.applied; m.ready = m.ready[1:] {
		get := m.ready[0]
		if get.Revision == 0 {
			get.Revision = len(m.puts) + 1
		}
		m.emit("reply", object{"id": get.ID, "ok": true, "value": m.value(get.Key, get.Revision)})
	}
	for number := range m.watches {
		for watch := &m.watches[number]; watch.Revision <= len(m.puts)+1; watch.Revision++ {
			if watch.Revision > 1 && m.puts[watch.Revision-2].Key == watch.Key {
				m.emit("event", object{"id": watch.ID, "revision": watch.Revision, "value": m.puts[watch.Revision-2].Value})
			}
		}
	}
}

func main() {
	inputs, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var m *member
	for line := (json.RawMessage{}); inputs.Decode(&line) == nil; line = nil {
		var in input
		json.Unmarshal(line, &in)
		if in.Type == "start" {
			m = start(in)
		} else {
			m.step(in, line)
		}
		for m.node.HasReady() {
			m.handle(m.node.Ready())
		}
		m.serve()
		// This version of the library leaves it to the server to stop a leader that was removed.
		if m.node.BasicStatus().RaftState == raft.StateLeader && !slices.Contains(m.voters.Voters, m.id) {
			m.boot()
		}
		status := m.node.BasicStatus()
		role := [...]string{"follower", "candidate", "leader", "preCandidate"}[status.RaftState]
		answers.Encode(object{"role": role, "term": status.Term, "effects": append([]object{}, m.effects...)})
		m.effects = nil
	}
}
