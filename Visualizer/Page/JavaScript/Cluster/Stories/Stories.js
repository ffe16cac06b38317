// Stories.js: the built-in stories, grouped by topic and in reading order.
//
// A story is a guided tour of a simulated cluster. Its author writes commands and captions, and the animation comes
// from running the real server code. Claims (Claims.js) are conditions on the cluster's state that keep the two in
// sync. A story is a list of steps with these fields, where times are in milliseconds:
//
//     setup      Starts a new cluster. Its `actions` run before `start`, the first moment that the user sees.
//     back       Without a setup, the step continues from this many steps earlier. The default is 1.
//     display    What to show or hide from this step on (`DisplayOptions` in Scene.js).
//     enter      The commands to run. A number between them is a pause.
//     after      How long to wait after the commands before testing `until`.
//     until      The claim that ends the step.
//     linger     How long to keep going once `until` holds.
//     claim      What must be true at the end for the caption to be right. The default is `until`.
//     inside     A message's label, to show its fields, or a leader's name, to show what it knows about its followers.
//     site       The code to show in the code pane, as a case of CodeSite.swift. Without it, the pane shows none.
//     say        The caption. {leader} and {candidate} become member names, and [text|target] highlights both the text
//                and a part of the diagram (Highlights.js). The sentences before the first highlight appear when the
//                step starts, and the rest when it ends.
//     ask        A question to ask before the step plays (Question.js).
//     outcomes   Alternative openings for the caption, each with a `claim`, for when the user decides what happens.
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
