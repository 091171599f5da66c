/* One transaction in the history of a key, with the ways back that the server offers for it. */
import {actionButton, el, json} from './base.js';
import {changesContent, drawEffect, hasTtl, summary} from './change.js';
import {mayWriteInside} from './rights.js';
import {findWholeChange, historyOf, indexOf, isClaimKey, isRefusal, mayUndo, readPlan, readUndoPlan, rollBack} from './rollback.js';
import {markPlace} from './running.js';
import {isRemoval, isWithin, readFacts} from './tree.js';

const MORE_CHANGES = 100; // of one transaction, at a time

const origin = (change, index) => [`index ${index}`, new Date(change.time).toLocaleString(), change.user].filter(Boolean).join(' · ');
export const readChanges = (key, before, limit) => json(`${historyOf(key)}?hidden&limit=${limit}&before=${before}`, {quiet: true});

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

/* Only the server knows whether it can undo a change, so each Undo appears after its check(). So does a way back that a TTL may bar.
 * One check runs at a time, to leave the browser's few connections to the user. If the server cannot tell, all the others are offered too,
 * and a click explains the trouble. */
export async function checkOffers() {
	if (isChecking) return;
	isChecking = true;
	let isAnswering = true;
	for (let offer; !document.hidden && (offer = document.querySelector('button.unchecked'));) {
		if (isAnswering) isAnswering = await offer.check().then(() => true, () => false);
		offer.className = offer.kind;
	}
	isChecking = false;
}

/* The claims of workers would bury the jobs of a queue. OPENED is the key of the panel. */
const isShown = ({node}, opened) => !isClaimKey(node.key) || node.key === opened;

/* CHANGES, newest first, are those of one transaction that are read so far. With IS_CUT, there may be more. LATER are the changes above it. */
export function drawTransaction(key, rules, changes, isCut, later) {
	const [newest] = changes, last = newest.last ?? indexOf(newest), failure = el('div.error', {role: 'alert'});
	const scope = rules.find(rule => isWithin(rule.key, key) && isWithin(newest.node.key, rule.key))?.key ?? key;
	/* The rollback of a directory leaves a value with a TTL alone, so to bring back such a NODE, the page names its key. */
	const scopeFor = node => (newest.txn === last && node?.expiration && !node.dir && mayUndo(node.key) ? node.key : scope);
	const isReplaced = later.some(change => change.node.key === newest.node.key);
	const undoScope = scopeFor(newest.prevNode), restoreScope = isReplaced ? scopeFor(newest.node) : scope;
	const button = (kind, text, act, check) => Object.assign(actionButton(check ? 'unchecked' : kind, text, () => {
		failure.replaceChildren();
		return act().catch(error => failure.replaceChildren(...explain(error)));
	}), {kind, check});
	const readOn = async () => {
		const page = await readChanges(key, indexOf(changes.at(-1)), MORE_CHANGES), same = page.changes.filter(change => change.txn === newest.txn);
		element.replaceWith(drawTransaction(key, rules, changes.concat(same), page.more && same.length === page.changes.length, later));
		checkOffers();
	};
	const shown = changes.filter(change => isShown(change, key));
	if (shown.length === 0) return '';
	const hasMore = isCut && indexOf(changes.at(-1)) > newest.txn, onlyRemoves = !hasMore && changes.every(isRemoval);
	const isExpiry = newest.action === 'expire'; // the server undoes no expiry
	const since = later.filter(change => isShown(change, key) && (isWithin(change.node.key, restoreScope) || isWithin(restoreScope, change.node.key)));

	const askToUndo = async () => {
		const isStillHere = markPlace(), {whole, oldName} = await findWholeChange(undoScope, rules, changes, last);
		const what = oldName ? `rename of ${oldName}` : whole === '/' ? 'change' : `change of ${whole}`;
		const isDone = isStillHere() && await rollBack(key, whole, {query: `change=${last}`, to: newest.txn - 1,
			question: `Undo the ${what} at index ${last}, and keep later changes?`, verb: 'Undo', undoesMove: Boolean(oldName)});
		if (isDone && oldName && !await readFacts(key) && isStillHere()) location.hash = encodeURI(oldName);
	};
	const undo = button('undo', onlyRemoves ? 'Undo this deletion' : 'Undo this change', askToUndo, async () => {
		const {whole, oldName} = await findWholeChange(undoScope, rules, changes, last);
		if (oldName) undo.textContent = 'Undo this rename';
		else if (whole !== undoScope) undo.textContent = `Undo the whole change${whole === '/' ? '' : ` of ${whole}`}`;
		if (whole !== undoScope) return;
		await readUndoPlan(undoScope, last).catch(error => {
			if (!isRefusal(error)) throw error;
			undo.replaceWith(el('span.hint.no-undo', {title: error.message}, explainNoUndo(error, changes, last)));
		});
	});

	const askToRestore = () => rollBack(key, restoreScope,
		{query: `to=${last}`, to: last, question: `Restore ${restoreScope} to what it was at index ${last}?`, verb: 'Restore'});
	const checkRestore = async () => {
		const plan = await readPlan(`${historyOf(restoreScope)}?to=${last}&keys`, {quiet: true});
		if (plan.written + plan.deleted === 0) restore.remove();
	};
	const restore = button('restore', onlyRemoves ? 'Go back to just after this deletion' : 'Go back to this version', askToRestore,
		(hasTtl(newest) || since.every(hasTtl)) && checkRestore);

	const element = el('div.transaction',
		el('div.line', el('span.hint', origin(newest, last)),
			mayWriteInside(undoScope) && !isExpiry && undo, mayWriteInside(restoreScope) && since.length > 0 && restore),
		el('p.message', newest.message), failure,
		hasMore && button('rest', 'More keys of this change', readOn), ...shown.toReversed().map(change => drawEffect(change, key)));
	return element;
}
