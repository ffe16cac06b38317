// RingLayout.js: where the members, their cards and the client stand.
//
// A CARD has a member's role, log and keys. The cards are outside the ring, so that messages have its inside for
// themselves. The INSET is where a story can show the fields of a message, in place of the client.
//
// READ NEXT  RingMember.js

const cardHeight = 104;

/** For a space of this many pixels. Each place has the centre of a member, and the top left corner of its card. */
export function ringLayout(count, { width, height }) {
  if (count > 1 && height < 300 && width > 2 * height) return flat(count, width / height);
  if (width < 600 || width < height) return count > 3 ? tall(count) : narrow(count);
  // In a small frame, shorter cards leave the letters larger.
  return count === 1 ? alone() : wide(count, width < 2 * height ? 195 : 300, width / height);
}

function alone() {
  const client = { x: 250, y: 160, textX: 200, textY: 160, anchor: "end", letters: 18 };
  return {
    width: 800,
    height: 290,
    radius: 46,
    cardWidth: 200,
    cellWidth: 50,
    client,
    places: [{ x: 520, y: 160, cardX: 596, cardY: 108 }],
  };
}

function beside(x, y, isLeft, gap, cardWidth) {
  return { x, y, isLeft, cardX: isLeft ? x - gap - cardWidth : x + gap, cardY: y - cardHeight / 2 };
}

/** A large ring becomes an ellipse if the space is wide enough. */
function wide(count, cardWidth, aspect) {
  const stretched = Math.round(Math.max(215, Math.min(330, 295 * aspect - cardWidth - 85)));
  let ring = { rx: 225, ry: 215, middle: 305, height: 490 };
  if (count === 4) ring = { rx: stretched, ry: 178, middle: 268, height: 512 };
  if (count > 4) ring = { rx: stretched, ry: 208, middle: count % 2 ? 335 : 310, height: 590 };
  const { rx, ry, middle, height } = ring;
  const [radius, centre] = [count > 5 ? 38 : 46, cardWidth + rx + 80];
  const points = count === 2
    ? [[190, 330], [-190, 330]]
    : angles(count).map((angle) => [rx * Math.sin(angle), middle - ry * Math.cos(angle)]);
  const places = points.map(([x, y]) => beside(centre + x, y, x < -1, radius + 30, cardWidth));
  if (count > 3) places[0].cardY -= count > 5 ? 55 : 40;
  if (count === 4) places[2].cardY += 14;
  const [x, y] = [centre - (cardWidth < 300 ? 245 : 290), count > 3 ? 52 : 90];
  const client = { x, y, textX: x - 50, textY: y, anchor: "end", letters: Math.floor((x - 50) / 10.3) };
  const inset = count > 3
    ? { x: centre - 490, y: 20, width: 410, height: 150 }
    : { x: centre - 495, y: 30, width: 340, height: 290 };
  return {
    width: 2 * centre,
    height,
    radius,
    cardWidth,
    cellWidth: 50,
    places,
    client,
    inset,
  };
}

/** For a phone on its side. The rows are as close as their cards allow, so that the letters stay large. */
function flat(count, aspect) {
  const [rows, gap] = [Math.floor(count / 2), count > 3 ? 108 : 150];
  const height = cardHeight + 8 + rows * gap;
  const [cardWidth, rx] = aspect * height < 780 ? [195, 160] : [250, count > 3 ? 215 : 160];
  const centre = cardWidth + rx + (count > 3 ? 56 : 34);
  const places = angles(count).map((angle, number) =>
    beside(
      centre + rx * Math.sin(angle),
      54 + gap * Math.min(number, count - number),
      Math.sin(angle) < -0.01,
      54,
      cardWidth,
    )
  );
  const client = {
    x: centre - 170,
    y: 40,
    textX: centre - 215,
    textY: 46,
    anchor: "end",
    letters: Math.floor((centre - 215) / 10.3),
  };
  return {
    width: 2 * centre,
    height,
    radius: 32,
    cardWidth,
    cellWidth: 50,
    places,
    client,
    inset: { x: Math.max(0, centre - 490), y: 0, width: Math.min(400, centre - 60), height: gap + 4 },
  };
}

function narrow(count) {
  const below = (x, y) => ({ x, y, cardX: Math.min(244, x - 95), cardY: y + 60 });
  const places = [
    count === 1 ? { x: 180, y: 270, cardX: 240, cardY: 218 } : { x: 190, y: 180, cardX: 248, cardY: 124 },
    below(345, 372),
    below(100, 372),
  ];
  const client = { x: 46, y: 48, textX: 116, textY: 52, anchor: "start", letters: 30 };
  return {
    width: 440,
    height: 540,
    radius: 38,
    cardWidth: 192,
    cellWidth: 50,
    places: places.slice(0, count),
    client,
    inset: { x: 0, y: 0, width: 440, height: 116 },
  };
}

/** The ring is stretched, so that the cards fit on both sides. */
function tall(count) {
  const places = angles(count).map((angle, number) => {
    const side = Math.round(100 * Math.sin(angle)) / 100;
    return beside(
      290 + Math.sign(side) * 36 + 52 * side,
      185 + 135 * Math.min(number, count - number),
      side < 0,
      44,
      156,
    );
  });
  const client = { x: 130, y: 48, textX: 190, textY: 52, anchor: "start", letters: 32 };
  const inset = { x: 30, y: 0, width: 520, height: 140 };
  return {
    width: 580,
    height: 250 + 135 * Math.floor(count / 2),
    radius: 27,
    cardWidth: 156,
    cellWidth: 40,
    places,
    client,
    inset,
  };
}

/**
 * The point at a fraction of the way between two places. Its middle lies `bend` pixels to the right of the straight
 * line.
 */
export function pointBetween(one, other, fraction, bend) {
  const [dx, dy] = [other.x - one.x, other.y - one.y];
  const aside = (4 * fraction * (1 - fraction) * bend) / (Math.hypot(dx, dy) || 1);
  return { x: one.x + dx * fraction - dy * aside, y: one.y + dy * fraction + dx * aside };
}

/** How far the way from the client to a member has to bend, so that it does not seem to lead through another member. */
export function detour({ client, places, radius }, goal) {
  const fractions = Array.from({ length: 19 }, (_, number) => (number + 1) / 20);
  const isNear = (point) =>
    places.some((place) => place !== goal && Math.hypot(place.x - point.x, place.y - point.y) < radius + 24);
  return [0, 30, -30, 60, -60, 90, -90].find((bend) =>
    !fractions.some((fraction) => isNear(pointBetween(client, goal, fraction, bend)))
  ) ?? 0;
}

function angles(count) {
  return Array.from({ length: count }, (_, number) => (2 * Math.PI * number) / count);
}
