// RingLayout.js: where the members, their cards and the client stand.
//
// A CARD has a member's role, log and keys. The cards are outside the ring, so that messages have its inside for themselves.
//
// READ NEXT  RingMember.js

const cardHeight = 104;

/** For a space of this many pixels. Each place has the centre of a member, and the top left corner of its card. */
export function ringLayout(count, { width, height }) {
  if (width < 600 || width < height) return count > 3 ? tall(count) : narrow(count);
  // In a small frame, shorter cards leave the letters larger.
  return count === 1 ? alone() : wide(count, width < 2 * height ? 195 : 300);
}

function alone() {
  const client = { x: 250, y: 160, textX: 200, textY: 160, anchor: "end", letters: 18 };
  return { width: 800, height: 290, radius: 46, cardWidth: 200, cellWidth: 50, client, places: [{ x: 520, y: 160, cardX: 596, cardY: 108 }] };
}

function beside(x, y, isLeft, gap, cardWidth) {
  return { x, y, isLeft, cardX: isLeft ? x - gap - cardWidth : x + gap, cardY: y - cardHeight / 2 };
}

function wide(count, cardWidth) {
  const [radius, centre] = [count > 5 ? 36 : 46, cardWidth + 300];
  const [rx, ry, middle] = count > 3 ? [215, 208, count % 2 ? 335 : 310] : [225, 215, 305];
  const points = count === 2 ? [[190, 330], [-190, 330]] : angles(count).map((angle) => [rx * Math.sin(angle), middle - ry * Math.cos(angle)]);
  const places = points.map(([x, y]) => beside(centre + x, y, x < -1, radius + 30, cardWidth));
  if (count > 5) places[0].cardY -= 50;
  const [x, y] = [centre - (cardWidth < 300 ? 245 : 290), count > 3 ? 62 : 90];
  const client = { x, y, textX: x - 50, textY: y, anchor: "end", letters: Math.floor((x - 50) / 10.3) };
  return { width: 2 * centre, height: count > 3 ? 590 : 490, radius, cardWidth, cellWidth: 50, places, client };
}

const clientOnTop = { x: 46, y: 48, textX: 96, textY: 52, anchor: "start", letters: 32 };

function narrow(count) {
  const below = (x, y) => ({ x, y, cardX: Math.min(244, x - 95), cardY: y + 56 });
  const places = [count === 1 ? { x: 220, y: 270, cardX: 280, cardY: 218 } : { x: 190, y: 180, cardX: 248, cardY: 124 }, below(345, 372), below(100, 372)];
  return { width: 440, height: 535, radius: 38, cardWidth: 192, cellWidth: 50, places: places.slice(0, count), client: clientOnTop };
}

/** The ring is stretched, so that the cards fit on both sides. */
function tall(count) {
  const places = angles(count).map((angle, number) => {
    const side = Math.round(100 * Math.sin(angle)) / 100;
    return beside(290 + Math.sign(side) * 30 + 62 * side, 150 + 135 * Math.min(number, count - number), side < 0, 42, 156);
  });
  return { width: 580, height: 215 + 135 * Math.floor(count / 2), radius: 27, cardWidth: 156, cellWidth: 40, places, client: clientOnTop };
}

function angles(count) { return Array.from({ length: count }, (_, number) => (2 * Math.PI * number) / count); }
