/* The lines in which two texts differ, by the algorithm of Myers. */

const STEPS_MAX = 1e5; // beyond that, all remaining lines count as changed

/* A path has come to a[i] and b[k]. It extends the path `from` by one removed or added line, and then by `equal` lines. */
function shortestPath(a, b, stepsMax) {
	const extend = (from, i, k) => {
		const start = i;
		for (; i < a.length && a[i] === b[k]; i++) k++;
		steps += 1 + i - start;
		return {from, i, k, equal: i - start};
	};
	let steps = 0, paths = [extend(null, 0, 0)];
	for (;;) {
		const best = paths.reduce((one, other) => (other.i + other.k > one.i + one.k ? other : one));
		if (!a.length || !b.length || best.i + best.k === a.length + b.length || steps > stepsMax + best.i) return best;
		paths = [...paths, null].map((path, n, all) => {
			const left = all[n - 1];
			return !left || path?.i >= left.i ? extend(path, path.i + 1, path.k) : extend(left, left.i, left.k + 1);
		}).filter(({i, k}) => i <= a.length && k <= b.length);
	}
}

/* Returns the places where the lists A and B differ. Each has the lines `removed` from a[i] on, and those `added` from b[k] on. */
export function lineDiff(a, b, stepsMax = STEPS_MAX) {
	const places = [];
	let endA = a.length, endB = b.length;
	for (; endA > 0 && a[endA - 1] === b[endB - 1]; endA--) endB--;
	for (let path = shortestPath(a.slice(0, endA), b.slice(0, endB), stepsMax); path; path = path.from) {
		const {from, i, k, equal} = path;
		if (from && !equal) continue;
		if (i < endA || k < endB) places.push({i, k, removed: a.slice(i, endA), added: b.slice(k, endB)});
		[endA, endB] = [i - equal, k - equal];
	}
	return places.reverse();
}
