/* What the user may read. The tree shows only that, and the directories that lead to it. */
import {readText, request} from './base.js';

const WATCHED_MAX = 100; // of one /v2/watch

export let rights = {read: ['/*'], index: 0};

/* Returns whether they have changed. */
export async function readRights() {
	const response = await request('/ui/rights'), before = JSON.stringify(rights.read);
	if (response.status === 404) return false; // a proxy has asked an older member
	rights = JSON.parse((await readText(response)).text);
	return JSON.stringify(rights.read) !== before;
}

const covers = (pattern, key) => pattern.endsWith('*') && key.startsWith(pattern.slice(0, -1));
const allows = key => rights.read.some(pattern => pattern === key || covers(pattern, key));

/* The spelling of KEY that may be read, if any: the pattern for all below /app allows /app/, but not /app. */
export const readable = key => [key, `${key}/`].find(allows);

/* The highest keys that may be read. A tree includes all below it. */
export function roots() {
	const patterns = [...new Set(rights.read.map(pattern => (pattern === '*' ? '/*' : pattern)))].sort();
	const stem = pattern => pattern.replace(/\*$/, '');
	const isCovered = pattern => patterns.some(other => other !== pattern && covers(other, pattern.endsWith('*') ? stem(pattern) : `${pattern}/`));
	return patterns.filter(pattern => pattern[0] === '/' && !isCovered(pattern)).slice(0, WATCHED_MAX)
		.map(pattern => ({key: stem(pattern).replace(/(.)\/$/, '$1'), path: stem(pattern), isTree: pattern.endsWith('*')}));
}
