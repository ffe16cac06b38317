// Story.js: the types of simulated runs, stories and challenges. Times are in milliseconds.

/** @import { DisplayOptions, Scene } from "Types/Scene.js" */

/**
 * A cluster's configuration, which Setup.swift validates. Values from a URL are strings.
 * @typedef {object} Setup
 * @property {number | string} members
 * @property {number | string} seed
 * @property {string} style
 * @property {string} [without] The Raft rule to turn off.
 */

/** @typedef {[time: number, command: string]} Action */

/**
 * Everything needed to reproduce a simulation.
 * @typedef {{ setup: Setup, actions: Action[] }} Run
 */

/**
 * A cluster in which `actions` have already run when the user arrives at `start`.
 * @typedef {Setup & { actions: Action[], start: number }} PreparedSetup
 */

/** @typedef {(scene: Scene) => boolean} Claim */

/**
 * @typedef {object} Story
 * @property {string} name Identifies it in URLs.
 * @property {string} title
 * @property {StoryStep[]} steps
 * @property {string} [about]
 * @property {string} [chapter] The page of the book that explains it, relative to Tutorials.
 * @property {string} [code] The source file that implements what it shows, relative to the checkout.
 * @property {string} [source] The URL of the incident report that it's based on.
 * @property {string} [text] The source text of a teacher's own story.
 */

/**
 * @typedef {object} StoryStep
 * @property {string} say The caption. Highlights.js explains its markup.
 * @property {Setup & Partial<PreparedSetup>} [setup] Starts a new cluster.
 * @property {number} [back] Otherwise, continue from this many steps earlier. The default is 1.
 * @property {Partial<DisplayOptions>} [display] Applies from this step on.
 * @property {(string | number)[]} [enter] Commands to run. A number waits that long.
 * @property {Claim} [until] The step ends when this is true.
 * @property {number} [after] How long to wait before testing `until`.
 * @property {number} [linger] How long to continue afterward.
 * @property {Claim} [claim] Must be true at the end. The default is `until`.
 * @property {string} [inside] The label of a message, or the name of a leader, to show in the inspector.
 * @property {string} [site] The code that the caption is about, as a case of CodeSite.swift.
 * @property {Question} [ask] Asked before the step plays.
 * @property {{ claim: Claim, say: string }[]} [outcomes] The first one that's true begins the caption.
 * @property {(scene: Scene, hasTimedOut: boolean) => string} [explain] Says why the step failed.
 */

/** @typedef {ChoiceQuestion | ActionQuestion} Question */

/**
 * An answer is correct if its claim is true at the end of the step.
 * @typedef {object} ChoiceQuestion
 * @property {string} say
 * @property {Record<string, Claim>} [choices]
 * @property {(name: string) => Claim} [member] Makes the members the choices.
 * @property {undefined} [action]
 */

/**
 * Lets the user choose when something happens.
 * @typedef {object} ActionQuestion
 * @property {string} say
 * @property {string} action The button's label.
 * @property {(string | number)[]} enter What the button runs.
 * @property {number} within The latest moment that can be chosen.
 * @property {number} defaultDelay The moment to use if the question is skipped.
 */

/**
 * One command of a solution. `after` is how long the previous command needs.
 * @typedef {{ enter: string, say: string, after?: number }} Hint
 */

/** @typedef {{ name: string, title: string, about: string, lesson: string }} ChallengeText */

/**
 * The user has to lose an acknowledged write while a Raft rule is off.
 * @typedef {ChallengeText & { rule: string, hints: Hint[] }} RuleChallenge
 */

/**
 * The user has to repair a fault that depends on the seed.
 * @typedef {ChallengeText & { instructions: string, commands: string[], vary: (seed: number) => RepairVariant }}
 *   RepairChallenge
 */

/** @typedef {{ setup: PreparedSetup, goal: Goal, hints: Hint[] }} RepairVariant */

/**
 * A challenge of either kind that's ready to play. A repair includes the variant that its seed selects.
 * @typedef {ChallengeText & { kind: "rule" | "repair", seed: number, hints: Hint[] }
 *   & Partial<RuleChallenge & RepairChallenge & RepairVariant>} SeededChallenge
 */

/**
 * What a repair has to achieve.
 * @typedef {object} Goal
 * @property {number} voters
 * @property {number} [longestOutage] The longest that writes may be unavailable at a time. Unlimited by default.
 * @property {Record<string, string>} [values] The values that these keys must end up with.
 * @property {string} [dead] The machine whose original member must never come back.
 */

/** @typedef {{ state: "open" | "solved" | "failed", text?: string }} Verdict */

export {};
