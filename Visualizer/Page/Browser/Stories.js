// Stories.js: the course of all stories. Only their captions and commands are written by hand.
//
//     setup    begins with a new cluster; `actions` have happened before `start`
//     enter    lines for the prompt
//     until    the step ends when this is true, but not before `after` milliseconds, and `linger` milliseconds later
//     claim    must be true at the end; by default the same as `until`
//     say      the caption, in which {leader} and {candidate} stand for names
//
// READ NEXT  Claims.js

import { basicStories } from "BasicStories.js";
import { keyStories } from "KeyStories.js";
import { operatingStories } from "OperatingStories.js";
import { raftStories } from "RaftStories.js";
import { storageStories } from "StorageStories.js";

export const stories = [...basicStories, ...raftStories, ...keyStories, ...storageStories, ...operatingStories];
