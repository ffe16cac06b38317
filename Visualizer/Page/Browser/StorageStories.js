// StorageStories.js: the stories about the disk of a member.
//
// READ NEXT  OperatingStories.js

export const storageStories = [];
