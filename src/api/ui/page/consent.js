/* Consent has its own button, and covers only what was shown. */
import {ask, count, el, isSame, readValue, timeText} from './base.js';
import {readable, settleRights} from './rights.js';
import {readFacts} from './tree.js';

/* Cancel has the focus, because the user may still be typing. */
export function confirmed(question, verb, ...fields) {
	const answer = ask(question, el('button.danger', verb), () => {}, ...fields);
	document.querySelector('dialog:last-of-type .cancel').focus();
	return answer;
}

/* Calls WRITE with a condition for its request, if KEY still has one of the values
 * in SEEN, where null is a missing key. Otherwise the error has the value as `now`, if the user may read it. */
export async function writeIfUnchanged(key, seen, write) {
	await settleRights(key);
	const now = readable(key) ? await readValue(key) : seen[0];
	if (!seen.some(value => isSame(now, value))) {
		const text = seen[0] ? `Somebody has ${now ? 'changed' : 'deleted'} this key. Look at it again first.`
			: 'This key already exists.';
		throw Object.assign(new Error(text), {now});
	}
	return write(now ? {prevIndex: now.index} : {prevExist: false}).catch(async error => {
		if (error.status !== 412 && error.code !== 100) throw error;
		await settleRights(key); // the write may have asked for a login
		if (!readable(key)) throw new Error(`${now ? 'Somebody has changed this key' : 'This key already exists'}, and you may not read it. To replace it, use copse set.`);
		return writeIfUnchanged(key, seen, write); // somebody was faster
	});
}

const lifeText = seconds => (seconds ? `expires in ${timeText(seconds)}` : 'never expires');

/* Returns a check for a write that gives KEY a TTL of SECONDS, or none. The user has seen the TTL of the write SEEN_INDEX, if of any.
 * A later write may have changed nothing but the TTL, so the indexes decide. The consent outlasts further heartbeats. */
export function newTtlCheck(key, seenIndex) {
	let shown; // the facts that the user has agreed to replace
	return async (facts, seconds) => {
		const isAgreed = shown && Boolean(shown.ttl) === Boolean(facts.ttl);
		if (!seenIndex || facts.modifiedIndex === seenIndex || isAgreed || (!facts.ttl && !seconds)) return;
		const question = `Somebody has written ${key} while you were editing, and it now ${lifeText(facts.ttl)}. ` +
			`If you save, it ${lifeText(seconds)}.`;
		if (!await confirmed(question, 'Save anyway')) throw new Error(`The key still ${lifeText(facts.ttl)}.`);
		shown = facts;
	};
}

/* SEEN is a result of readFacts. The tree index would also change with each heartbeat. */
export async function checkDirectory(seen) {
	await settleRights(seen.key);
	if (!readable(seen.key)) throw new Error('You may not read this directory any more.');
	const now = await readFacts(seen.key, '&quorum=true');
	if (now?.createdIndex !== seen.createdIndex) {
		throw new Error(`Somebody has ${now ? 'replaced' : 'deleted'} this directory. Cancel, and look again.`);
	}
	if (now.count !== seen.count) {
		throw new Error(`This directory now has ${count(now.count, 'key')}. Cancel, and look again.`);
	}
}
