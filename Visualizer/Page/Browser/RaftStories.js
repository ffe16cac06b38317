// RaftStories.js: the stories about the finer rules of Raft.
//
// READ NEXT  KeyStories.js

export const raftStories = [];
