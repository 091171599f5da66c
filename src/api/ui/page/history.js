/* The changes of a key or directory, and the way back. */
import {address, ask, count, duration, el, json, size} from './base.js';
import {lineDiff} from './line_diff.js';

const PAGE_CHANGES = 20;
const LINES_MAX = 40; // of one change
const LINE_LENGTH = 500;
const PREVIEW_CHANGES = 100;

const historyOf = key => address(key, 'history');

function differences({node, prevNode}) {
	if ([node.value, prevNode?.value].some(value => value?.includes('\ufffd'))) return el('p.hint', 'binary value');
	const lines = lineDiff(prevNode?.value, node.value);
	const show = ([sign, line]) => el(sign === '+' ? 'ins' : 'del', `${sign} ${line.slice(0, LINE_LENGTH)}`, line.length > LINE_LENGTH && '…');
	return lines.length > 0 && el('div.diff', ...lines.slice(0, LINES_MAX).map(show),
		lines.length > LINES_MAX && el('span.hint', `and ${count(lines.length - LINES_MAX, 'more line')}`));
}

const summary = change => el('span.name', `${change.action} ${change.node.key}`, change.node.dir && '/',
	change.count > 0 && ` (${count(change.count, 'key')})`);

/* Shows what would change. The write fails if the key changes after that. */
async function restore(key, before) {
	const path = `${historyOf(key)}?to=${before - 1}`, plan = await json(`${path}&dryRun`, {method: 'POST'});
	const total = plan.written + plan.deleted, shown = plan.changes.slice(0, PREVIEW_CHANGES);
	const write = () => json(`${path}&keys`, {method: 'POST', headers: {'If-Match': `"${plan.treeIndex}"`}}).catch(error => {
		throw error.status === 412 ? new Error('Somebody has changed this meanwhile. Cancel, and look again.') : error;
	});
	await ask(`Restore ${key} to what it was before change ${before}? ${plan.written} to write, ${plan.deleted} to delete.`,
		el('button.main', {disabled: total === 0 || plan.remaining > 0}, 'Restore'), write,
		el('div.plan', ...shown.map(change => el('div.change', summary(change), differences(change)))),
		el('p.hint', total > shown.length && `and ${total - shown.length} more`),
		el('p.hint', plan.skipped > 0 && `Left alone because of a ttl or a lease: ${plan.skipped}`),
		el('p.ttl', plan.remaining > 0 && `This is too much for one transaction. Use copse rollback --in-steps --to ${plan.to}.`));
}

/* The changes of one transaction share a heading. */
function drawChange(key, change, newer) {
	const failure = el('p.error');
	const onclick = () => restore(key, change.txn).catch(error => { failure.textContent = error.message; });
	return el('div.change', newer?.txn !== change.txn && el('div.line',
		el('span.hint', [change.txn, new Date(change.time).toLocaleString(), change.user].filter(Boolean).join(' · ')),
		el('button.restore', {title: 'Go back to the state before this change', onclick}, 'Restore')),
	failure, summary(change), differences(change));
}

/* The changes before index BEFORE. NEWER is the last change that is shown already. */
async function drawPage(key, before, newer) {
	const {changes, more} = await json(`${historyOf(key)}?hidden&limit=${PAGE_CHANGES}&before=${before}`, {quiet: true});
	const last = changes.at(-1);
	const older = el('button.older', {onclick: async () => older.replaceWith(await drawPage(key, last.node.modifiedIndex, last))}, 'Older changes');
	return el('div', ...changes.map((change, i) => drawChange(key, change, changes[i - 1] ?? newer)), more && older);
}

function offerRule(directory, done) {
	const days = el('input', {type: 'number', min: 1, value: 30, required: true, ariaLabel: 'Days'});
	const keep = () => ask(`For how many days should ${directory} keep its history? Deleted values stay readable that long.`,
		el('button.main', 'Keep'), () => json(`${historyOf(directory)}?age=${days.value * 86400}`, {method: 'PUT'}).then(done), days);
	return [el('p.hint', 'No history is kept here, so a mistake cannot be undone.'),
		el('button.keep', {onclick: keep}, `Keep the history of ${directory}`)];
}

/* Its refresh() reads again. DIRECTORY is the one for which a rule is offered. */
export function historySection(key, directory) {
	const section = el('section.refreshed');
	let drawn = '', calls = 0;
	section.refresh = async () => {
		const call = ++calls;
		const {rules, changes} = await json(`${historyOf(key)}?hidden&keys&limit=1`, {quiet: true});
		const state = JSON.stringify([rules.map(rule => [rule.key, rule.age, rule.bytes, rule.oldest]), changes]);
		if (state === drawn) return;
		const kept = rules.map(rule => `${rule.key} keeps ${duration(rule.age)}, up to ${size(rule.bytes)}.`).join(' ');
		const page = changes.length ? await drawPage(key, changes[0].node.modifiedIndex + 1) : '';
		if (call !== calls) return; // a later call knows more
		const content = rules.length ? [el('p.hint', kept, !page && ' No changes yet.'), page] : offerRule(directory, section.refresh);
		section.replaceChildren(el('h2', 'History'), ...content);
		drawn = state;
	};
	return section;
}
