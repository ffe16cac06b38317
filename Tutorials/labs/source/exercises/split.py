"""# Split a page

A new element belongs at position `index` in a leaf, but it doesn't fit, so you need to decide where to split the leaf.
Counting the new one, there are `leaf.count + 1` elements to divide into at most three pieces. Return the positions
where the second and third pieces start, and the caller will build the nodes.

    return (3, leaf.count + 1)      two pieces: elements 0 to 2, and the rest
    return (index, index + 1)       the new element gets its own leaf

A bad split wastes space, so follow these rules:

1. If the new key comes after every other key in the tree, give it its own leaf. That's the common case, since etcd's
   keys are revisions.
2. Otherwise, split the elements into two pieces whose sizes in bytes are as close as possible.
3. But if one of those two wouldn't fit in a page, give the new element its own leaf instead.

You can use:

    leaf.count, leaf.size(i)        the number of existing elements, and the size of one in bytes
    size                            the new element's size in bytes
    pageSize - Node.headerBytes     a page's capacity. The caller allocates several pages for a larger piece
    path.isRightmost                whether this is the last leaf in the tree
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "btree.md"
PLAYER = "TreePlayer.swift"
FUNCTIONS = {"cuts": Stub("Sources/Storage/BoltFile/Tree/Insertion.swift", "return (index, index + 1)")}
HINTS = [
    "Start by splitting in the middle. With ascending keys, the left piece never gets another key, which is why rule "
    "1 leaves it full.",
    "Collect the old sizes in an array and insert the new one with `sizes.insert(size, at: index)`. Then try every "
    "cut.",
]
PROMISES = """
# Whatever order the keys arrive in, the leaves are about half full or more.
insert 3000 shuffled 100
read => all found
filled 50 => yes

# Whatever order the keys arrive in, the leaves are about half full or more.
insert 3000 descending 100
filled 42 => yes

# Ascending keys, such as revisions, fill their leaves.
insert 3000 ascending 100
read => all found
filled 85 => yes

# A value may be larger than a page.
insert 300 shuffled 100
insert 30 descending 9000
read => all found
"""
OTHER_STYLE = {
    "cuts": """
    let end = leaf.count + 1
    if path.isRightmost && index == leaf.count { return (index, end) }
    var sizes = (0..<leaf.count).map { leaf.size($0) }
    sizes.insert(size, at: index)
    let larger = (0..<end).map { max(sizes[..<$0].reduce(0, +), sizes[$0...].reduce(0, +)) }
    let middle = larger.firstIndex(of: larger.min()!)!
    if larger[middle] > pageSize - Node.headerBytes { return (index, index + 1) }
    return (middle, end)"""
}
MISTAKES = {
    "Ascending": Edit("if path.isRightmost && index == leaf.count { return (index, end) }", ""),
    "half full": Edit("return (middle, end)", "return (leaf.count, end)"),
    "three rules": Edit("path.isRightmost && ", ""),
}


#: The bytes in a page, minus its header.
CAPACITY = 4080
#: These all divide CAPACITY. Sizes at or near their multiples often fill a page exactly, or miss by a byte.
SIZE_UNITS = [24, 68, 340, 408]


def random_size(random, unit, limit):
    multiple = unit * random.randint(1, max(1, limit // unit))
    return multiple + random.choice([0, 0, 0, 0, 1, -1, 4])


def fill_leaf(random, unit):
    """Returns the sizes of a leaf's elements, adding random ones until the next wouldn't fit."""
    limit = random.choice([400, 1500, 4000])
    sizes = []
    while True:
        size = random_size(random, unit, limit)
        if sum(sizes) + size > CAPACITY:
            return sizes
        sizes.append(size)


def expected_pieces(sizes, index, is_rightmost):
    """Splits `sizes`, which has the new element at `index`. Returns None if there's no single right answer."""

    def larger_piece(cut):
        return max(sum(sizes[:cut]), sum(sizes[cut:]))

    # In these cases, the tree may not split at all.
    is_appended = is_rightmost and index == len(sizes) - 1
    if sum(sizes) <= CAPACITY or (is_appended and sizes[index] > CAPACITY):
        return None

    # Two cuts may be equally good, give or take rounding.
    best_cut, *other_cuts = sorted(range(1, len(sizes)), key=larger_piece)
    if other_cuts and larger_piece(other_cuts[0]) <= larger_piece(best_cut) + 1:
        return None

    # Rules 1 and 3 give the new element its own leaf. Otherwise, rule 2 applies.
    if is_appended or larger_piece(best_cut) > CAPACITY:
        return [sizes[:index], [sizes[index]], sizes[index + 1 :]]
    return [sizes[:best_cut], sizes[best_cut:]]


def random_leaf(random):
    """A leaf is split by the three rules, whatever the sizes of its elements."""
    unit = random.choice(SIZE_UNITS)
    new_size = random.choice([random_size(random, unit, limit) for limit in (500, 2500, 5000)])
    sizes = fill_leaf(random, unit)
    index = random.choice([0, len(sizes), random.randint(0, len(sizes)), len(sizes) // 2])
    sizes.insert(index, new_size)
    is_rightmost = random.random() < 0.5

    pieces = expected_pieces(sizes, index, is_rightmost)
    if pieces is None:
        return
    elements = [str(size) for size in sizes]
    elements[index] = f"+{new_size}"
    leaves = [" ".join(map(str, piece)) for piece in pieces if piece]
    neighbor = "" if is_rightmost else f" | {CAPACITY}"
    yield f"split {' '.join(elements)}{neighbor} => {' | '.join(leaves)}{neighbor}"


RANDOM = {workloads.cases(random_leaf, 3000): 1}
