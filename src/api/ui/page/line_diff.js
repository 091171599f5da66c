/* The places where two lists of lines or words differ, by the algorithm of Myers.
 *
 * A path leads through the lists A and B from their start. It removes items of A, adds items of B, and keeps items that are equal.
 * Round N of the search has the paths with N changes, so the first path that reaches both ends has the fewest changes.
 * The tab is frozen meanwhile, so a long search gives up, and all items after its best path count as changed. */

const EXACT_PAIRS_MAX = 1e6; // the search never gives up on 1000 by 1000 lines
const LINE_STEPS_MAX = 1e5; // finds about 450 changes, besides the lines that only one text has
const WORD_STEPS_MAX = 1000; // finds about 20 replaced words

/* How many items the path of ROUND with REMOVED removals keeps, or -1 if there is no such path. */
function keptBy(round, removed) {
	return removed >= round.removedMin && removed <= round.removedMax ? round.kept[removed - round.removedMin] : -1;
}

/* Returns all rounds, and the number of items that the best path of the last round removes. */
function search(a, b, stepsMax) {
	const rounds = [];
	let steps = 0;
	for (let changes = 0; ; changes++) {
		const previous = rounds.at(-1);
		const removedMin = Math.max(0, changes - b.length), removedMax = Math.min(changes, a.length);
		const round = {removedMin, removedMax, kept: new Int32Array(removedMax - removedMin + 1)};
		const best = {removed: 0, kept: -1};
		rounds.push(round);
		for (let removed = removedMin; removed <= removedMax; removed++) {
			const added = changes - removed;
			const keptBefore = previous ? Math.max(keptBy(previous, removed - 1), keptBy(previous, removed)) : 0;
			const keptMax = Math.min(a.length - removed, b.length - added);
			let kept = keptBefore;
			while (kept < keptMax && a[removed + kept] === b[added + kept]) kept++;
			round.kept[removed - removedMin] = kept;
			if (removed + kept === a.length && added + kept === b.length) return {rounds, removed};
			if (kept > best.kept) {
				best.removed = removed;
				best.kept = kept;
			}
			steps += 1 + kept - keptBefore;
		}
		/* The items that the best path keeps are free, or the search would give up on a long text with two changes. */
		if (steps - best.kept > stepsMax) return {rounds, removed: best.removed};
	}
}

/* Returns [i, k] for each a[i] that is kept as b[k], in ascending order. */
function matchItems(a, b, stepsMax) {
	if (a.length === 0 || b.length === 0) return [];
	const found = search(a, b, stepsMax), matches = [];
	let removed = found.removed;
	for (let changes = found.rounds.length - 1; changes >= 0; changes--) {
		const round = found.rounds[changes], previous = found.rounds[changes - 1];
		const beforeRemoval = previous ? keptBy(previous, removed - 1) : 0;
		const beforeAddition = previous ? keptBy(previous, removed) : 0;
		const added = changes - removed, keptBefore = Math.max(beforeRemoval, beforeAddition);
		for (let n = keptBy(round, removed) - 1; n >= keptBefore; n--) matches.push([removed + n, added + n]);
		if (beforeRemoval > beforeAddition) removed--;
	}
	return matches.reverse();
}

/* As matchItems. Lines that only one text has are left out first, so a rewritten file needs no search.
 * The others are replaced by numbers, which are faster to compare. */
function matchLines(a, b) {
	const idOfLine = new Map();
	b.forEach((line, k) => idOfLine.set(line, k));
	const idsA = a.map(line => idOfLine.get(line)), idsB = b.map(line => idOfLine.get(line));
	const idsInA = new Set(idsA);
	const sharedA = [...a.keys()].filter(i => idsA[i] !== undefined);
	const sharedB = [...b.keys()].filter(k => idsInA.has(idsB[k]));
	const stepsMax = sharedA.length * sharedB.length <= EXACT_PAIRS_MAX ? Infinity : LINE_STEPS_MAX;
	const matches = matchItems(sharedA.map(i => idsA[i]), sharedB.map(k => idsB[k]), stepsMax);
	return matches.map(([i, k]) => [sharedA[i], sharedB[k]]);
}

const matchWords = (a, b) => matchItems(a, b, WORD_STEPS_MAX);

/* MATCH gets only the items from the first difference to the last. The places are the gaps between its matches. */
function findPlaces(a, b, match) {
	const shorter = Math.min(a.length, b.length);
	let head = 0, tail = 0;
	while (head < shorter && a[head] === b[head]) head++;
	while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
	const middleA = a.slice(head, a.length - tail), middleB = b.slice(head, b.length - tail);

	const places = [];
	let i = 0, k = 0;
	for (const [endA, endB] of [...match(middleA, middleB), [middleA.length, middleB.length]]) {
		if (i < endA || k < endB) places.push({i: head + i, k: head + k, removed: middleA.slice(i, endA), added: middleB.slice(k, endB)});
		i = endA + 1;
		k = endB + 1;
	}
	return places;
}

/* Both return the places where the lists A and B differ. Each has the items `removed` from a[i] on, and those `added` from b[k] on. */
export const lineDiff = (a, b) => findPlaces(a, b, matchLines);
export const wordDiff = (a, b) => findPlaces(a, b, matchWords);
