// RingLayout.js: decides where the members, their cards and the client go.
//
//     client      (n1) card
//                 /  \
//       card  (n3)----(n2)  card
//
// A card shows a member's role, log and keys. Cards go outside the ring, which leaves the inside free for messages.
// Members are arranged clockwise from the top.
//
// Coordinates are in SVG units, and the browser scales the whole drawing to fit. A drawing whose shape doesn't match
// the screen would end up with tiny text, so there's a separate layout for each kind of screen. The measurements are
// design choices: they trade room for messages and log entries against the size of the text.
//
// READ NEXT  RingPaths.js

import { clamp } from "Numbers.js";

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ width: number, height: number }} Size */

/**
 * A member's center, the top left corner of its card, and whether the card is on its left.
 * @typedef {Point & { cardX: number, cardY: number, isLeft?: boolean }} MemberPlace
 */

/**
 * The client's center, and the position, alignment and maximum line length of the text beside it.
 * @typedef {Point & { textX: number, textY: number, anchor: string, maxTextLength: number }} ClientPlace
 */

/**
 * @typedef {object} Layout
 * @property {number} width
 * @property {number} height
 * @property {number} radius The radius of a member's circle.
 * @property {number} cardWidth
 * @property {number} cellWidth The width of a log entry on a card.
 * @property {MemberPlace[]} places One for each member.
 * @property {ClientPlace} client
 * @property {Point & Size} [inset] Where a story can show a message's fields, in place of the client.
 */

/** A container that's narrower or shorter than this many pixels may need a phone layout. */
const phoneLimit = { width: 600, height: 300 };
/** A container counts as wide from about this ratio of width to height. */
const wideAspectRatio = 2;

/** A small ring is at most a triangle. Beyond the medium size, the desktop layout shrinks the members' circles. */
const maxSmallRingSize = 3;
const maxMediumRingSize = 5;

export const fullCardWidth = 300;
const compactCardWidth = 195;
const cardHeight = 104;
const cellWidth = 50;
/** The width of a character in the client's monospaced text. */
const characterWidth = 10.3;

/**
 * Chooses the layout for `count` members.
 * @param {number} count
 * @param {Size} space The container's size in pixels.
 * @returns {Layout}
 */
export function ringLayout(count, { width, height }) {
  const isLandscapePhone = height < phoneLimit.height && width > wideAspectRatio * height;
  if (isLandscapePhone && count > 1) return landscapePhoneLayout(count, width / height);

  const isPortrait = width < phoneLimit.width || width < height;
  if (isPortrait) return count > maxSmallRingSize ? largePortraitLayout(count) : smallPortraitLayout(count);
  if (count === 1) return singleMemberLayout();

  // When width is scarce, narrower cards keep the text larger.
  const cardWidth = width < wideAspectRatio * height ? compactCardWidth : fullCardWidth;
  return desktopLayout(count, cardWidth, width / height);
}

/** @returns {Layout} */
function singleMemberLayout() {
  return {
    width: 800,
    height: 290,
    radius: 46,
    cardWidth: 200,
    cellWidth,
    client: { x: 250, y: 160, textX: 200, textY: 160, anchor: "end", maxTextLength: 18 },
    places: [{ x: 520, y: 160, cardX: 596, cardY: 108 }],
  };
}

/**
 * Puts the members on an ellipse, or side by side if there are only two.
 * @param {number} count
 * @param {number} cardWidth
 * @param {number} aspectRatio
 * @returns {Layout}
 */
function desktopLayout(count, cardWidth, aspectRatio) {
  const { radiusX, radiusY, centerY, height } = desktopEllipse(count, cardWidth, aspectRatio);
  const radius = count > maxMediumRingSize ? 38 : 46;
  const cardGap = 30;
  const cardDistance = radius + cardGap;
  const sideMargin = 80;
  const centerX = cardWidth + radiusX + sideMargin;

  const positions = count === 2
    ? [{ dx: 190, y: 330 }, { dx: -190, y: 330 }]
    : angles(count).map((angle) => ({ dx: radiusX * Math.sin(angle), y: centerY - radiusY * Math.cos(angle) }));

  // A member at the very bottom has its card on the right. The -1 allows for rounding errors in its position.
  const places = positions.map(({ dx, y }) =>
    withCard({ x: centerX + dx, y, isLeft: dx < -1 }, cardDistance, cardWidth)
  );

  // In larger rings, the top and bottom cards move outward, away from the links to their neighbors.
  const topCardLift = count > maxMediumRingSize ? 55 : 40;
  const bottomCardDrop = 14;
  if (count > maxSmallRingSize) places[0].cardY -= topCardLift;
  if (count === 4) places[2].cardY += bottomCardDrop;

  // The client and the inset share the top left corner.
  const clientDistance = cardWidth < fullCardWidth ? 245 : 290;
  const textDistance = 50;
  const clientX = centerX - clientDistance;
  const clientY = count > maxSmallRingSize ? 52 : 90;
  const client = withTextOnLeft({ x: clientX, y: clientY, textX: clientX - textDistance, textY: clientY });
  const inset = count > maxSmallRingSize
    ? { x: centerX - 490, y: 20, width: 410, height: 150 }
    : { x: centerX - 495, y: 30, width: 340, height: 290 };
  return { width: 2 * centerX, height, radius, cardWidth, cellWidth, places, client, inset };
}

/**
 * Returns the ring's shape and the drawing's height. With more than three members, it stretches to use spare width.
 * @param {number} count
 * @param {number} cardWidth
 * @param {number} aspectRatio
 */
function desktopEllipse(count, cardWidth, aspectRatio) {
  if (count <= maxSmallRingSize) return { radiusX: 225, radiusY: 215, centerY: 305, height: 490 };

  const fullHeight = 590;
  const sideMargin = 85;
  const radiusLimits = { min: 215, max: 330 };
  const availableRadius = (fullHeight / 2) * aspectRatio - cardWidth - sideMargin;
  const radiusX = Math.round(clamp(availableRadius, radiusLimits.min, radiusLimits.max));
  if (count === 4) return { radiusX, radiusY: 178, centerY: 268, height: 512 };

  // An odd ring has no member at the very bottom, so it can sit lower.
  return { radiusX, radiusY: 208, centerY: count % 2 === 1 ? 335 : 310, height: fullHeight };
}

/**
 * Flattens the ring into rows that are as close together as their cards allow.
 * @param {number} count
 * @param {number} aspectRatio
 * @returns {Layout}
 */
function landscapePhoneLayout(count, aspectRatio) {
  const { rowHeight, fullRadiusX, sideMargin } = count > maxSmallRingSize
    ? { rowHeight: 108, fullRadiusX: 215, sideMargin: 56 }
    : { rowHeight: 150, fullRadiusX: 160, sideMargin: 34 };
  const firstRowY = 54;
  const cardDistance = 54;
  const verticalPadding = 8;
  const minFullWidth = 780;

  const height = cardHeight + verticalPadding + Math.floor(count / 2) * rowHeight;
  const isCompact = aspectRatio * height < minFullWidth;
  const cardWidth = isCompact ? compactCardWidth : 250;
  const radiusX = isCompact ? 160 : fullRadiusX;
  const centerX = cardWidth + radiusX + sideMargin;
  const places = angles(count).map((angle, index) => {
    const x = centerX + radiusX * Math.sin(angle);
    const y = firstRowY + rowHeight * rowOf(index, count);
    return withCard({ x, y, isLeft: index > count / 2 }, cardDistance, cardWidth);
  });
  return {
    width: 2 * centerX,
    height,
    radius: 32,
    cardWidth,
    cellWidth,
    places,
    client: withTextOnLeft({ x: centerX - 170, y: 40, textX: centerX - 215, textY: 46 }),
    inset: { x: Math.max(0, centerX - 490), y: 0, width: Math.min(400, centerX - 60), height: rowHeight + 4 },
  };
}

/**
 * Puts up to three members in a triangle below the client. The lower two have their cards underneath.
 * @param {number} count
 * @returns {Layout}
 */
function smallPortraitLayout(count) {
  const triangle = [
    { x: 190, y: 180, cardX: 248, cardY: 124 },
    { x: 345, y: 372, cardX: 244, cardY: 432 },
    { x: 100, y: 372, cardX: 5, cardY: 432 },
  ];
  return {
    width: 440,
    height: 540,
    radius: 38,
    cardWidth: 192,
    cellWidth,
    places: count === 1 ? [{ x: 180, y: 270, cardX: 240, cardY: 218 }] : triangle.slice(0, count),
    client: { x: 46, y: 48, textX: 116, textY: 52, anchor: "start", maxTextLength: 30 },
    inset: { x: 0, y: 0, width: 440, height: 116 },
  };
}

/**
 * Makes the ring tall and thin, so that cards fit on both sides.
 * @param {number} count
 * @returns {Layout}
 */
function largePortraitLayout(count) {
  const width = 580;
  const cardWidth = 156;
  const cardDistance = 44;
  const firstRowY = 185;
  const rowHeight = 135;
  const bottomMargin = 65;
  const radiusX = 52;
  const halfColumnGap = 36;

  const places = angles(count).map((angle, index) => {
    // Rounding makes this exactly 0 for a member at the bottom, which belongs in neither column.
    const side = Math.round(100 * Math.sin(angle)) / 100;
    const x = width / 2 + Math.sign(side) * halfColumnGap + radiusX * side;
    const y = firstRowY + rowHeight * rowOf(index, count);
    return withCard({ x, y, isLeft: side < 0 }, cardDistance, cardWidth);
  });
  return {
    width,
    height: firstRowY + rowHeight * Math.floor(count / 2) + bottomMargin,
    radius: 27,
    cardWidth,
    cellWidth: 40,
    places,
    client: { x: 130, y: 48, textX: 190, textY: 52, anchor: "start", maxTextLength: 32 },
    inset: { x: 30, y: 0, width: 520, height: 140 },
  };
}

/**
 * Places a card beside a member, `distance` away from its center.
 * @param {Point & { isLeft: boolean }} member
 * @param {number} distance
 * @param {number} cardWidth
 * @returns {MemberPlace}
 */
function withCard({ x, y, isLeft }, distance, cardWidth) {
  return { x, y, isLeft, cardX: isLeft ? x - distance - cardWidth : x + distance, cardY: y - cardHeight / 2 };
}

/**
 * Right-aligns the client's text, and lets it extend to the drawing's left edge.
 * @param {Omit<ClientPlace, "anchor" | "maxTextLength">} client
 * @returns {ClientPlace}
 */
function withTextOnLeft(client) {
  return { ...client, anchor: "end", maxTextLength: Math.floor(client.textX / characterWidth) };
}

/**
 * Returns a member's row. The members go down the right side and back up the left.
 * @param {number} index
 * @param {number} count
 */
function rowOf(index, count) {
  return Math.min(index, count - index);
}

/**
 * Returns evenly spaced angles in radians, clockwise from the top.
 * @param {number} count
 */
function angles(count) {
  return Array.from({ length: count }, (_, index) => (2 * Math.PI * index) / count);
}
