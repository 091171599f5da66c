/* The transactions in the history of a key. The newest page follows the server. Once the user has pressed or focused something in the list,
 * all that it shows at that moment stays too, and so do the older pages that they open. A busy key then leaves a gap between the two parts. */
import {actionButton, el, json, withRetry} from './base.js';
import {lasting, redraw} from './redraw.js';
import {historyOf} from './rollback.js';
import {checkOffers, newTransaction} from './transaction.js';

const PAGE_CHANGES = 20;

/* Without BEFORE, the newest page. */
const readPage = (key, before) => json(`${historyOf(key)}?hidden&limit=${PAGE_CHANGES}${before ? `&before=${before}` : ''}`, {quiet: true});

/* Its showNewest(RULES) reads the newest page again. */
export function newChangeList(key) {
	const element = lasting(el('div'));
	/* By their first index. Each also has `isKept`, and the first index of the `next` older one, which is 0 for none and missing if unknown. */
	const known = new Map();
	let rules = [];
	let saysEnd = false; // the user has asked for older changes in vain

	/* PAGE is all that the server has between its oldest change and index BEFORE. Returns its transactions. */
	function add({changes, more}, before = Infinity) {
		const groups = Map.groupBy(changes, change => change.txn), indexes = [...groups.keys()];
		for (const [txn, transaction] of known) {
			const isCovered = txn < before && (!more || txn >= indexes.at(-1));
			/* A server that has come back with other data uses the same indexes again. */
			if (isCovered && groups.get(txn)?.[0].time !== transaction.changes[0].time) known.delete(txn);
		}
		return indexes.map((txn, n) => {
			const isCut = more && n === indexes.length - 1;
			if (!known.has(txn)) known.set(txn, newTransaction(key, groups.get(txn), isCut));
			const transaction = known.get(txn);
			transaction.next = isCut ? transaction.next || undefined : indexes[n + 1] ?? 0;
			return transaction;
		});
	}

	async function readOlder(txn) {
		const page = await readPage(key, txn);
		for (const transaction of add(page, txn)) transaction.isKept = true;
		if (known.has(txn)) known.get(txn).next = page.changes[0]?.txn ?? 0;
		saysEnd = page.changes.length === 0;
		draw();
		checkOffers();
	}

	function olderButton(txn, isGap) {
		const read = () => withRetry('The older changes cannot be read.', () => readOlder(txn));
		return Object.assign(isGap ? actionButton('between', 'Changes in between', read) : actionButton('older', 'Older changes', read), {identity: txn});
	}

	function draw() {
		const indexes = [...known.keys()].sort((a, b) => b - a), later = [];
		const parts = indexes.flatMap((txn, n) => {
			const transaction = known.get(txn), following = indexes[n + 1] ?? 0;
			transaction.update(rules, later);
			later.push(...transaction.changes);
			return [transaction.element, transaction.next !== following && olderButton(txn, following > 0)];
		});
		redraw(element, ...parts, saysEnd && el('p.hint', 'There are no older changes.'));
	}

	async function showNewest(newRules) {
		const newest = new Set(add(await readPage(key)));
		for (const [txn, transaction] of known) if (!transaction.isKept && !newest.has(transaction)) known.delete(txn);
		rules = newRules;
		draw();
	}

	for (const kind of ['pointerdown', 'focusin', 'click']) {
		element.addEventListener(kind, () => known.forEach(transaction => { transaction.isKept = true; }), true);
	}
	return {element, showNewest};
}
