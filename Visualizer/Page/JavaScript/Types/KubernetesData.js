// KubernetesData.js: the type of the JSON that StoryPage.swift writes for Steps.js.

/**
 * One write to a Kubernetes object.
 * @typedef {object} KubernetesStep
 * @property {number | null} revision Null if etcd rejected the write.
 * @property {string} caption
 * @property {string | null} detail
 * @property {"recorded" | "inferred" | "unknown"} certainty How well we know who wrote it.
 * @property {string} evidence How we identified the writer.
 * @property {number | null} triggerRevision The revision that the writer reacted to.
 * @property {number | null} triggerStep The index of that revision's step, if the story includes it.
 * @property {string} key
 * @property {number | null} previousRevision The key's previous revision.
 * @property {boolean} isDeletion
 * @property {[path: string, before: string | null, after: string | null][]} fields What changed.
 * @property {string | null} yaml The object, or null if it can't be decoded.
 */

export {};
