/* A directory of reports from copse pull, as the table of copse rollout. */
import {address, el, json, request} from './base.js';
import {readable} from './rights.js';
import {readDirectory, withSlash} from './tree.js';

const ROWS_MAX = 1000;
const STATES = ['failed', 'behind', 'unknown', 'current']; // in this order, so that trouble is on top

function parseReport(value) {
	try {
		const report = value?.[0] === '{' && JSON.parse(value);
		return report.key[0] === '/' && Number.isInteger(report.index) && typeof report.error === 'string' ? report : null;
	} catch {
		return null;
	}
}

const valuesBelow = node => (node.dir ? (node.nodes ?? []).flatMap(valuesBelow) : [node]);

/* The index of the last change at or below KEY. Undefined if it cannot be read. */
async function targetOf(key) {
	const path = key.split('/').includes('..') ? undefined : readable(key);
	if (!path) return undefined;
	const response = await request(`${address(path)}?keys&depth=0`, {quiet: true, method: 'HEAD', headers: {'If-None-Match': '"18446744073709551615"'}});
	return response.status === 404 ? Infinity : response.headers.get('ETag')?.replace(/\D/g, '');
}

async function readRows(dir) {
	const {node} = await json(`${address(withSlash(dir))}?recursive=true&sorted=true&hidden`, {quiet: true});
	const targets = new Map(), rows = [];
	for (const {key, value} of valuesBelow(node)) {
		const report = parseReport(value) ?? {index: 0, error: 'this is not a report of pull'};
		if (!report.error && !targets.has(report.key)) targets.set(report.key, await targetOf(report.key));
		const target = targets.get(report.key);
		const state = report.error ? 'failed' : !target ? 'unknown' : report.index >= Number(target) ? 'current' : 'behind';
		rows.push({...report, name: key.slice(withSlash(dir).length), state});
	}
	return rows.sort((a, b) => STATES.indexOf(a.state) - STATES.indexOf(b.state));
}

function drawRows(rows) {
	const kinds = {failed: 'span.error', behind: 'span.ttl', unknown: 'span.hint', current: 'b'};
	const current = rows.filter(row => row.state === 'current').length;
	return [el('h2', `Rollout: ${current} of ${rows.length} current`),
		el('table', el('tr', el('th', 'Machine'), el('th', 'Index'), el('th', 'State')),
			...rows.slice(0, ROWS_MAX).map(({name, index, state, error}) => el('tr',
				el('td', name), el('td', String(index)), el('td', el(kinds[state], state, error && `: ${error}`))))),
		el('p.hint', rows.length > ROWS_MAX && `and ${rows.length - ROWS_MAX} more`)];
}

/* Empty unless DIR has a report. Its refresh() reads again. */
export function rolloutSection(dir) {
	const section = el('section.refreshed');
	let drawn = '';
	section.refresh = async () => {
		if (!dir.children) await readDirectory(dir);
		const rows = [...dir.children.values()].some(node => parseReport(node.value)) ? await readRows(dir) : [];
		if (JSON.stringify(rows) === drawn) return;
		drawn = JSON.stringify(rows);
		section.replaceChildren(...rows.length ? drawRows(rows) : []);
	};
	return section;
}
