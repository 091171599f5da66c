/* The transactions in the history of a key. The newest page follows the server. Once the user has pressed or focused something in the list,
 * all that it shows at that moment stays too, and so do the older pages that they open. A busy key then leaves a gap between the two parts. */
import {actionButton, count, el, parseResponse, readText, request, withRetry} from './base.js';
import {lasting, redraw} from './redraw.js';
import {historyOf, indexOf} from './rollback.js';
import {checkOffers, newTransaction} from './transaction.js';
import {isJob, isJobKey, isRemoval} from './tree.js';

const PAGE_CHANGES = 20;
const SEARCH_PAGE_CHANGES = 2000;
const SEARCHED_CHANGES = 20000; // by one click

async function readChanges(key, limit, before, moreQuery = '') {
	const response = await request(`${historyOf(key)}?hidden&limit=${limit}${before ? `&before=${before}` : ''}${moreQuery}`, {quiet: true});
	return {...parseResponse((await readText(response)).text), isForgotten: response.headers.has('X-Copse-Forgotten')};
}

/* Without BEFORE, the newest page. `isForgotten` says that the list ends here, although another member may remember more.
 * Only an empty list tells that, and makes the proxy ask the other members. So at the end, this asks for one more change. */
async function readPage(key, before) {
	const page = await readChanges(key, PAGE_CHANGES, before);
	if (page.more || page.changes.length === 0) return page;
	if (document.hidden) await new Promise(resolve => document.addEventListener('visibilitychange', resolve, {once: true})); // it asks nothing
	const rest = await readChanges(key, 1, page.changes.at(-1).txn);
	return {...page, more: rest.changes.length > 0, isForgotten: rest.isForgotten};
}

const isDeletion = change => isRemoval(change) && change.action !== 'expire';

/* Looks for the newest change before index BEFORE that IS_WANTED. Returns it as `found`, if there is one, and the `first` change that it has read.
 * If it gives up, `reached` is the last one. */
async function searchChanges(key, before, isWanted) {
	let first, reached;
	for (let searched = 0; searched < SEARCHED_CHANGES;) {
		const {changes} = await readChanges(key, SEARCH_PAGE_CHANGES, reached ? indexOf(reached) : before, '&keys');
		const found = changes.find(isWanted);
		first ??= changes[0];
		if (found || changes.length === 0) return {first, found};
		reached = changes.at(-1);
		searched += changes.length;
	}
	return {first, reached};
}

/* A page may not call another server, so it can only lead the user there. */
const drawOthers = (key, others) => el('p.ttl.forgotten', 'This member has forgotten earlier changes, as it does after a crash or a long absence. ',
	'To undo one, open this key on a member that may remember it: ',
	...others.flatMap(({name, url}, n) => [n > 0 && ', ', el('a', {href: `${url}#${encodeURI(key)}`}, name)]));

const drawMissing = ({key, index, time, reason}) => el('p.hint.missing', {identity: key}, `index ${index} · ${new Date(time).toLocaleString()} · `,
	reason === 'rule' ? `A change of ${key} is missing, because it was too large for its history rule.` : `Changes of ${key} up to here are not remembered.`);

/* Its showNewest(RULES, OTHERS) reads the newest page again, and returns whether the list leads to OTHERS, the result of otherPages. */
export function newChangeList(key) {
	const element = lasting(el('div'));
	/* By their first index. Each also has `isKept`, and the first index of the `next` older one, which is 0 for none and missing if unknown. */
	const known = new Map();
	let rules = [], others = [];
	let missing = []; // the paths whose changes the server has dropped, each with the newest of those changes
	let isForgotten = false; // as the page at the end of the list says
	let note = ''; // of the last request for older changes, if that was in vain

	/* PAGE is all that the server has between its oldest change and index BEFORE. Returns its transactions. */
	function add(page, before = Infinity) {
		const {changes, more} = page;
		missing = (page.forgotten ?? []).filter(({key: path}) => !isJobKey(path)).sort((a, b) => b.index - a.index);
		if (!more) isForgotten = page.isForgotten;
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
		note = page.changes.length === 0 && 'There are no older changes.';
		draw();
		checkOffers();
	}

	/* Goes on at the next deletion before TXN, and leaves a gap. Locks and queues delete all the time, and would stop it at once. */
	async function skipToDeletion(txn) {
		const listed = new Set([...known.values()].flatMap(({changes}) => changes.filter(isDeletion).map(({node}) => node.key)));
		const {first, found, reached} = await searchChanges(key, txn,
			change => isDeletion(change) && !listed.has(change.node.key) && !isJob(change.node.key) && !isJobKey(change.node.key));
		const goal = found ?? reached;
		if (goal) {
			const before = (goal.last ?? indexOf(goal)) + 1;
			for (const transaction of add(await readPage(key, before), before)) transaction.isKept = true;
			if (known.has(txn)) known.get(txn).next = first.txn;
		}
		note = !found && `No deletion was found${reached ? ` in the ${count(SEARCHED_CHANGES, 'change')} in between` : ''}. ` +
			'The search leaves out jobs, expiries, and keys whose deletion is already in this list.';
		draw();
		checkOffers();
	}

	function olderButtons(txn, isGap) {
		const read = () => withRetry('The older changes cannot be read.', () => readOlder(txn));
		if (isGap) return Object.assign(actionButton('between', 'Changes in between', read), {identity: txn});
		const skip = () => withRetry('The older changes cannot be read.', () => skipToDeletion(txn));
		return el('div.line.further', {identity: txn}, actionButton('older', 'Older changes', read), actionButton('skip', 'Find an older deletion', skip));
	}

	function draw() {
		const indexes = [...known.keys()].sort((a, b) => b - a), later = [];
		const missingBetween = (newer, older) => missing.filter(({index}) => index < newer && index >= older).map(drawMissing);
		const parts = indexes.flatMap((txn, n) => {
			const transaction = known.get(txn), following = indexes[n + 1] ?? 0;
			transaction.update(rules, later);
			later.push(...transaction.changes);
			const isOpen = transaction.next !== following;
			return [transaction.element, ...isOpen && !following ? [] : missingBetween(txn, following), isOpen && olderButtons(txn, following > 0)];
		});
		const leadsOn = isForgotten && others.length > 0 && (indexes.length === 0 || known.get(indexes.at(-1)).next === 0);
		redraw(element, ...missingBetween(Infinity, indexes[0] ?? 0), ...parts, leadsOn ? drawOthers(key, others) : note && el('p.hint.note', note));
		return leadsOn;
	}

	async function showNewest(newRules, newOthers) {
		const newest = new Set(add(await readPage(key)));
		for (const [txn, transaction] of known) if (!transaction.isKept && !newest.has(transaction)) known.delete(txn);
		rules = newRules;
		others = newOthers;
		return draw();
	}

	for (const kind of ['pointerdown', 'focusin', 'click']) {
		element.addEventListener(kind, () => known.forEach(transaction => { transaction.isKept = true; }), true);
	}
	return {element, showNewest};
}
