/* Finds the keys of a directory that were written last. The tree cannot tell, because it has read only a part, and events have no times. */
import {address, etagIndex, parseResponse, readText, readValue, request} from './base.js';
import {isClaim, withSlash} from './tree.js';
import {readKeysIn} from './whole_tree.js';

export const SORTED_KEYS_MAX = 20000;

/* A refresh raises the index but is no write, so the index only orders the writes of one second, and the keys that have no time. */
const byLastWrite = (a, b) => b.second - a.second || b.modifiedIndex - a.modifiedIndex;

/* Returns the first MOST `nodes`, newest first, and the `total`. A long or binary value is missing, and so are all nodes if there are too many keys.
 * EARLIER is the last result for DIR, if any. Only what has changed since is read again. */
export async function readNewest(dir, most, earlier) {
	const response = await request(`${address(withSlash(dir))}?keys&depth=0`, {quiet: true}), index = etagIndex(response);
	const {count} = parseResponse((await readText(response)).text).node;
	if (index === earlier?.index) return earlier;
	if (count > SORTED_KEYS_MAX) return {index, total: count};
	const all = (await readKeysIn(dir, '&facts', {quiet: true})).filter(node => !node.dir && !isClaim(node));
	for (const node of all) node.second = Date.parse(node.modifiedTime) / 1000 || 0;
	const nodes = all.sort(byLastWrite).slice(0, most);
	for (const node of nodes) {
		const same = earlier?.nodes?.find(({key, modifiedIndex}) => key === node.key && modifiedIndex === node.modifiedIndex);
		const read = !same && await readValue(node.key);
		node.value = same ? same.value : read?.whole && !read.value.includes('\ufffd') ? read.value : undefined;
	}
	return {index, nodes, total: all.length};
}
