/* One transaction in the history of a key, with the ways back that the server offers for it. */
import {actionButton, el, json} from './base.js';
import {changesContent, drawEffect, hasTtl, summary} from './change.js';
import {mayLeave} from './job_moves.js';
import {leadTo} from './masks.js';
import {lasting, redraw} from './redraw.js';
import {mayWriteInside} from './rights.js';
import {findWholeChange, historyOf, indexOf, isRefusal, mayUndo, readPlan, readUndoPlan, rollBack} from './rollback.js';
import {markPlace} from './running.js';
import {isJobKey, isRemoval, isWithin, readFacts} from './tree.js';

const MORE_CHANGES = 100; // of one transaction, at a time

const origin = (change, index) => [`index ${index}`, new Date(change.time).toLocaleString(), change.user].filter(Boolean).join(' · ');
const readChanges = (key, before, limit) => json(`${historyOf(key)}?hidden&limit=${limit}&before=${before}`, {quiet: true});

function explain({message, conflicts}) {
	if (!conflicts) return [message];
	return ['This cannot be undone alone, because later changes touched the same keys:',
		el('ul', ...conflicts.map(change => el('li', `${origin(change, indexOf(change))} · `, summary(change))))];
}

function explainNoUndo(error, changes, last) {
	if (error.conflicts) return 'Changed again later';
	if (last > indexOf(changes[0])) return 'Cannot be undone here alone';
	if (!changes.some(changesContent)) return 'Nothing to undo';
	return changes.some(hasTtl) ? 'Cannot be undone, because of a TTL' : 'Cannot be undone';
}

let isChecking = false;

/* First comes what the user has opened and cannot use yet, then what is new, and then what has waited longest. */
const rankOf = ({isKept, checkedAt}) => checkedAt ?? (isKept ? -2 : -1);

/* Only the server knows whether a way back works, so each is offered after a check, which is repeated after later changes.
 * One check runs at a time, to leave the browser's few connections to the user. If the server cannot tell, all the others are offered too,
 * and a click explains the trouble. */
export async function checkOffers() {
	if (isChecking) return;
	isChecking = true;
	let isAnswering = true;
	while (!document.hidden) {
		const [next] = [...document.querySelectorAll('.unchecked')].map(element => element.transaction).sort((a, b) => rankOf(a) - rankOf(b));
		if (!next) break;
		isAnswering = await next.check(isAnswering);
	}
	isChecking = false;
}

/* The hidden keys of jobs would bury the jobs themselves. OPENED is the key of the panel. */
const isShown = ({node}, opened) => !isJobKey(node.key) || node.key === opened;

/* For catch(): the error if the server has refused the rollback. */
function ifRefused(error) {
	if (!isRefusal(error)) throw error;
	return error;
}

/* CHANGES, newest first, are those of one transaction that are read so far. With IS_CUT, there may be more.
 * The result has the `element`, which is false if there is nothing to show. The caller must call update() before it shows that. */
export function newTransaction(key, changes, isCut) {
	const [newest] = changes, last = newest.last ?? indexOf(newest);
	const line = el('div.line'), reach = el('p.hint.reach'), failure = el('div.error', {role: 'alert'}), effects = el('div');
	const element = lasting(el('div.transaction', line, reach, el('p.message', newest.message), failure, effects));
	const transaction = element.transaction = {element: changes.some(change => isShown(change, key)) && element, changes, update, check};
	const hasMore = () => isCut && indexOf(transaction.changes.at(-1)) > newest.txn;
	let rules, undoScope, restoreScope;
	let offersUndo, offersRestore; // as far as the page can tell by itself
	let verdicts = null; // of the server: `undo` has a `text` or a `refusal`, and `canRestore` is a boolean
	let state = ''; // all that the verdicts depend on

	/* LATER are the changes above this transaction, newest first. */
	function update(newRules, later) {
		rules = newRules;
		const scope = rules.find(rule => isWithin(rule.key, key) && isWithin(newest.node.key, rule.key))?.key ?? key;
		/* The rollback of a directory leaves a value with a TTL alone, so to bring back such a NODE, the page names its key. */
		const scopeFor = node => (newest.txn === last && node?.expiration && !node.dir && mayUndo(node.key) ? node.key : scope);
		undoScope = scopeFor(newest.prevNode);
		restoreScope = later.some(change => change.node.key === newest.node.key) ? scopeFor(newest.node) : scope;
		offersUndo = mayWriteInside(undoScope) && newest.action !== 'expire'; // the server undoes no expiry
		offersRestore = mayWriteInside(restoreScope) && !later.some(change => mayLeave(change, restoreScope)) &&
			later.some(change => isShown(change, key) && (isWithin(change.node.key, restoreScope) || isWithin(restoreScope, change.node.key)));
		const isBeforeRule = rules.some(rule => isWithin(newest.node.key, rule.key) && last <= rule.oldest);
		redraw(reach, isBeforeRule && 'This came before the history rule, so it is remembered for an hour at most.');
		const now = JSON.stringify([undoScope, restoreScope, offersUndo, offersRestore, later[0]?.txn]);
		if (now !== state) element.classList.add('unchecked');
		state = now;
		drawLine();
	}

	async function checkUndo() {
		if (verdicts?.undo.refusal?.conflicts) return verdicts.undo; // a later change stays in the way
		const {whole, oldName, jobMoves, refusal} = await findWholeChange(undoScope, rules, transaction.changes, last);
		if (refusal) return {refusal};
		if (jobMoves) return {text: 'Undo this change', refusal: await readUndoPlan(whole, last).then(() => null, ifRefused)};
		if (whole !== undoScope) return {text: oldName ? 'Undo this rename' : `Undo the whole change${whole === '/' ? '' : ` of ${whole}`}`};
		return {text: oldName && 'Undo this rename', refusal: await readUndoPlan(undoScope, last).then(() => null, ifRefused)};
	}

	async function checkRestore() {
		const plan = await readPlan(`${historyOf(restoreScope)}?to=${last}&keys&jobs=true`, {quiet: true}).catch(ifRefused);
		return plan.written + plan.deleted > 0;
	}

	/* Asks the server if IS_ANSWERING, and returns whether it has answered. */
	async function check(isAnswering) {
		const checked = state;
		const ask = async () => ({undo: offersUndo ? await checkUndo() : {}, canRestore: offersRestore && !document.hidden && await checkRestore()});
		const answer = isAnswering && await ask().catch(() => null);
		if (document.hidden) return true;
		verdicts = answer || {undo: verdicts?.undo ?? {}, canRestore: true};
		transaction.checkedAt = performance.now();
		element.classList.toggle('unchecked', state !== checked);
		drawLine();
		return Boolean(answer);
	}

	async function askToUndo() {
		const isStillHere = markPlace(), {whole, oldName, jobMoves, refusal} = await findWholeChange(undoScope, rules, transaction.changes, last);
		if (refusal) throw refusal;
		const what = oldName ? `rename of ${oldName}` : whole === '/' ? 'change' : `change of ${whole}`;
		const isDone = isStillHere() && await rollBack(key, whole, {query: `change=${last}`, to: newest.txn - 1,
			question: `Undo the ${what} at index ${last}, and keep later changes?`, verb: 'Undo', undoesMove: Boolean(oldName), movesJobs: Boolean(jobMoves)});
		const isOwn = transaction.changes.some(({node}) => node.key === key && !node.dir);
		const formerKey = oldName ?? jobMoves?.find(({to}) => to === key)?.from;
		if (isDone && formerKey && !await readFacts(key) && isStillHere()) leadTo(formerKey, isOwn);
	}

	function askToRestore() {
		const question = `Restore ${restoreScope} to what it was at index ${last}?`;
		return rollBack(key, restoreScope, {query: `to=${last}`, to: last, question, verb: 'Restore'});
	}

	async function readOn() {
		const page = await readChanges(key, indexOf(transaction.changes.at(-1)), MORE_CHANGES);
		const same = page.changes.filter(change => change.txn === newest.txn);
		transaction.changes = transaction.changes.concat(same);
		isCut = page.more && same.length === page.changes.length;
		drawEffects();
		drawLine();
	}

	function button(kind, text, act) {
		return actionButton(kind, text, () => {
			failure.replaceChildren();
			return act().catch(error => failure.replaceChildren(...explain(error)));
		});
	}

	function drawLine() {
		const onlyRemoves = !hasMore() && transaction.changes.every(isRemoval), {text, refusal} = verdicts?.undo ?? {};
		const undo = refusal ? el('span.hint.no-undo', {title: refusal.message}, explainNoUndo(refusal, transaction.changes, last))
			: button(verdicts ? 'undo' : 'pending', text || (onlyRemoves ? 'Undo this deletion' : 'Undo this change'), askToUndo);
		const restore = (!verdicts || verdicts.canRestore) &&
			button(verdicts ? 'restore' : 'pending', onlyRemoves ? 'Go back to just after this deletion' : 'Go back to this version', askToRestore);
		redraw(line, el('span.hint', origin(newest, last)), offersUndo && undo, offersRestore && restore);
	}

	function drawEffects() {
		const shown = transaction.changes.filter(change => isShown(change, key)).toReversed();
		redraw(effects, hasMore() && button('rest', 'More keys of this change', readOn),
			...shown.map(change => Object.assign(drawEffect(change, key), {identity: change})));
	}

	drawEffects();
	return transaction;
}
