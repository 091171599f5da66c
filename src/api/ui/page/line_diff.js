/* The lines in which two texts differ. */

const PAIRS_MAX = 1e6; // beyond that, all lines from the first difference to the last count as changed

const linesOf = text => text?.match(/[^\n]*\n|[^\n]+/g) ?? [];

/* Returns [sign, line] for each removed and each added line. */
export function lineDiff(before, after) {
	let a = linesOf(before), b = linesOf(after), head = 0, tail = 0;
	const shorter = Math.min(a.length, b.length), result = [];
	while (head < shorter && a[head] === b[head]) head++;
	while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
	[a, b] = [a, b].map(lines => lines.slice(head, lines.length - tail));

	let i = 0, k = 0;
	if (b.length && a.length * b.length <= PAIRS_MAX) {
		/* The length of the longest common subsequence from a[row] and b[column] on. */
		const common = Array.from({length: a.length + 1}, () => new Uint16Array(b.length + 1));
		for (let row = a.length - 1; row >= 0; row--) {
			for (let column = b.length - 1; column >= 0; column--) {
				common[row][column] = a[row] === b[column] ? common[row + 1][column + 1] + 1
					: Math.max(common[row + 1][column], common[row][column + 1]);
			}
		}
		while (i < a.length && k < b.length) {
			if (a[i] === b[k]) [i, k] = [i + 1, k + 1];
			else result.push(common[i + 1][k] >= common[i][k + 1] ? ['-', a[i++]] : ['+', b[k++]]);
		}
	}
	return result.concat(a.slice(i).map(line => ['-', line]), b.slice(k).map(line => ['+', line]));
}
