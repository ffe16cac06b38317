// Stories.js: the course of all stories. Only their captions and commands are written by hand. A step has these fields:
//
//     setup    begins with a new cluster; `actions` have happened before `start`
//     back     or continues after the step that is this many before it; by default 1
//     display  what the ring leaves out from here on (Ring.js)
//     enter    lines for the prompt; a number between them lets that many milliseconds pass
//     until    the step ends when this is true, but not before `after` milliseconds, and `linger` milliseconds later
//     claim    must be true at the end; by default the same as `until`
//     inside   shows the fields of the message with this word, or what the member with this name knows as a leader
//     say      the caption, in which {leader} and {candidate} stand for names. It points (Highlights.js)
//     ask      a question that comes before the step (Question.js)
//     outcomes if the reader's action decides what happens: beginnings of the caption, each with its `claim`
//
// READ NEXT  Claims.js

import { basicStories } from "BasicStories.js";
import { keyStories } from "KeyStories.js";
import { operationsStories } from "OperationsStories.js";
import { raftStories } from "RaftStories.js";
import { storageStories } from "StorageStories.js";

export const course = [
  { title: "The basics", about: "How three servers reach consensus.", stories: basicStories },
  { title: "Raft", about: "The rules that are easy to miss.", stories: raftStories },
  { title: "Keys", about: "What etcd builds on top of Raft.", stories: keyStories },
  { title: "Storage", about: "What's on disk, byte by byte.", stories: storageStories },
  { title: "Operations", about: "What to do when things break.", stories: operationsStories },
];

export const stories = course.flatMap((part) => part.stories);
