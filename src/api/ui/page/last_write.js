/* Orders the keys of a directory by their last write. The tree cannot tell, because it has read only a part, and events have no times. */
import {address, etagIndex, json, parseResponse, readText, readValue, request} from './base.js';
import {isJobKey, keptValue, withSlash} from './tree.js';
import {flatten} from './whole_tree.js';

export const SORTED_KEYS_MAX = 20000;
const LISTED_BYTES_MAX = 256 << 10; // of a directory whose values all come with its listing
const VALUES_AT_ONCE = 4; // a browser has six connections to a server, and the stream of events takes one

/* A refresh raises the index but is no write, so the index only orders the writes of one second, and the keys that have no time. */
const newestFirst = (a, b) => b.second - a.second || b.modifiedIndex - a.modifiedIndex;

/* Returns the `total` of keys in DIR, and its `nodes`, newest first. They are missing if there are too many.
 * EARLIER is the last result for DIR, if any. Only what has changed since is read again. */
export async function readByLastWrite(dir, earlier) {
	const path = address(withSlash(dir)), options = {quiet: true};
	const response = await request(`${path}?keys&depth=0`, options), index = etagIndex(response);
	const {count} = parseResponse((await readText(response)).text).node;
	if (index === earlier?.index) return earlier;
	if (count > SORTED_KEYS_MAX) return {index, total: count};
	const hasValues = (await json(`${path}?keys=sizes&depth=0`, options)).node.bytes <= LISTED_BYTES_MAX;
	const listing = await json(`${path}?recursive=true&hidden&facts${hasValues ? '' : '&keys'}`, options);
	const known = new Map(earlier?.nodes?.filter(node => node.isRead).map(node => [node.key, node]));
	const nodes = flatten(listing.node).filter(node => !node.dir && !isJobKey(node.key)).map(node => {
		const old = known.get(node.key), second = Date.parse(node.modifiedTime) / 1000 || 0;
		return old?.modifiedIndex === node.modifiedIndex ? old : {...node, second, value: keptValue(node.value), isRead: hasValues};
	});
	return {index, nodes: nodes.sort(newestFirst), total: nodes.length};
}

/* Adds the values to those NODES of readByLastWrite that came without. A long or binary value stays missing. */
export async function readValues(nodes) {
	const rest = nodes.filter(node => !node.isRead);
	const readRest = async () => {
		for (let node; (node = rest.shift());) {
			const read = await readValue(node.key);
			Object.assign(node, {value: read?.whole ? keptValue(read.value) : undefined, isRead: true});
		}
	};
	await Promise.all(Array.from({length: VALUES_AT_ONCE}, readRest));
}
