// Symbols.js: the colors, icons and labels that several views share, so that a term or a fault looks the same in all.

/** How many term colors Ring.css defines. */
const hueCount = 4;
/** A new cluster starts in term 1 without a leader, so its first election is for term 2. */
const firstElectedTerm = 2;

/**
 * Returns the CSS class for a term's color. Consecutive terms get different colors, and an unknown term is gray.
 * @param {number} term
 */
export function termColorClass(term = -1) {
  return term >= firstElectedTerm ? `hue${(term - firstElectedTerm) % hueCount}` : "hue-none";
}

/** SVG paths around the origin: a crown, a cross, a pause sign, three dots and a camera. */
export const icons = {
  leader: "M-10 5l-2-11 7 5 5-8 5 8 7-5-2 11z",
  down: "M-5-6l10 10m0-10l-10 10",
  paused: "M-4-7v11m8-11v11",
  gap: "M-12-2h0M0-2h0M12-2h0",
  snapshot: "M-14-10h7l3-4h8l3 4h7v19h-28zM0-7a6 6 0 0 0 0 12a6 6 0 0 0 0-12",
};

export const faultLabels = { cutLinks: "links cut", slowDisk: "slow disk", hungDisk: "disk hangs" };

/** The reasons why a member may be down, other than an ordinary stop or crash. */
export const conditionLabels = {
  notStarted: "not started",
  restored: "restored",
  diskLost: "disk lost",
  removed: "removed",
};

/**
 * Shortens text to at most `maxLength` code points, including the ellipsis.
 * @param {string} text
 * @param {number} maxLength
 */
export function truncate(text, maxLength) {
  const characters = [...text];
  return characters.length > maxLength ? `${characters.slice(0, maxLength - 1).join("")}…` : text;
}
