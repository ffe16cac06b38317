// OperatingStories.js: the stories about running a cluster.
//
// READ NEXT  Challenges.js

export const operatingStories = [];
