/* The keys that last only while a program renews a lease: locks, registered services, and the keys that are bound to them.
 * A job of a queue has no lease, but counts as held while a worker has claimed it. The claim of copse pop is a lease, and that of /v2/pop has a TTL.
 * Listings and events show them as ordinary keys, so the page reads the list of leases whenever its tree has changed. */
import {address, count, el, json, readValue, refreshedSection} from './base.js';
import {masked} from './masks.js';
import {isClaim, isWithin, jobOf, parentOf, revision, top as tree} from './tree.js';

const HOLDERS_SHOWN = 5;
const HOLDER_LENGTH = 200;
const QUEUES_MAX = 20; // that are asked for their claims
const JOB_WARNING = 'A changed job runs a second time, and deleting it does not stop the worker.';

let known = new Map(); // the key of its lease, for each key that has one
let claims = new Map(); // for each claimed job, the claim of its worker
let knownState = '';
let reading = null;

const leaseOf = key => known.get(key) ?? claims.get(key)?.key;
export const hasLease = key => known.has(key);
export const isHeld = key => Boolean(leaseOf(key));
export const isJob = key => /\/\d{20}$/.test(key);

/* By default, the value of a lock names its holder in this way, which is no secret. A claim of pop adds a random number. */
export const namesHolder = value => /^pid \d+ on [\w.-]+(, [0-9a-f]{16})?$/.test(value);

/* The directories with jobs that the tree has read. */
function findQueues(dir = tree) {
	const children = [...dir.children?.values() ?? []];
	const below = children.filter(node => node.children).flatMap(node => findQueues(node));
	return children.some(node => isJob(node.key)) ? [dir.key, ...below] : below;
}

const currentState = () => [revision, ...findQueues()].join();

async function readTimedClaims(queue) {
	const path = `${address(queue.replace(/\/?$/, '/'))}?hidden&prefix=_copse-claim-`;
	const listing = await json(path, {quiet: true}).catch(error => {
		if (![400, 401, 404].includes(error.status)) throw error; // those say that the queue is gone, or closed to this user
	});
	return listing?.node.nodes?.filter(node => node.expiration && isClaim(node)) ?? [];
}

/* Returns the keys at or below TOP that have a lease now. This needs a leader. JOBS are those whose queues the tree may not have read. */
export async function readLeasedKeys(top, options, jobs = []) {
	const before = currentState(), inTree = findQueues();
	const queues = new Set([...[top, ...jobs].filter(isJob).map(parentOf), ...inTree.filter(queue => isWithin(queue, top)), ...inTree]);
	const [{leases}, ...timed] = await Promise.all([json('/v2/leases', options), ...[...queues].slice(0, QUEUES_MAX).map(readTimedClaims)]);
	known = new Map(leases.flatMap(lease => [lease.key, ...lease.keys].map(key => [key, lease.key])));
	const keepWorker = (job, lease) => [job, claims.get(job)?.createdIndex === lease.createdIndex ? claims.get(job) : lease];
	claims = new Map(leases.concat(...timed).filter(({key}) => jobOf(key) !== key).map(claim => keepWorker(jobOf(claim.key), claim)));
	knownState = before;
	return [...known.keys()].filter(key => isWithin(key, top));
}

const heldKeys = top => [...new Set([...known.keys(), ...claims.keys()].map(jobOf))].filter(key => isWithin(key, top));

/* FACTS are those of a directory. The server counts the claims in it too, which the page does not show. */
export const countKeys = facts => Math.max((facts.count ?? 0) - [...claims.values()].filter(claim => isWithin(claim.key, facts.key ?? '/')).length, 0);

/* A key gets or loses a lease only by a write, which changes the tree. After a failure, the next call tries again. */
export async function refreshLeases() {
	await reading; // it may have begun before the change
	if (knownState !== currentState()) reading ??= readLeasedKeys('/', {quiet: true}).catch(() => {}).finally(() => { reading = null; });
	await reading;
}

/* The value of the lease of KEY. Without it, the page still says that a program holds the key. */
const readHolder = key => readValue(leaseOf(key)).then(read => read?.value.slice(0, HOLDER_LENGTH), () => '');

const withoutRandom = holder => holder.split(',')[0];

/* For the row of KEY. The first call for a job begins to read its worker, which a later call returns. */
export function heldText(key) {
	const claim = claims.get(key);
	if (claim) claim.reading ??= readHolder(key).then(holder => { claim.worker = namesHolder(holder) && withoutRandom(holder); });
	return claim?.worker ? `held by ${claim.worker}` : isHeld(key) ? 'held' : '';
}

/* OPENED is the key of the panel. */
function drawHolder(key, holder, opened) {
	const lease = leaseOf(key);
	const what = claims.has(key) ? [`A worker is running ${key === opened ? 'this job' : key}`]
		: [`A program holds ${key === opened ? 'this key' : key}`, lease !== key && ` through the lease ${lease}`];
	return [...what, ...holder ? [': ', namesHolder(holder) ? withoutRandom(holder) : masked([holder], lease === opened)] : [], '. '];
}

/* For the panel and the editor of KEY. Empty unless it is held. */
export const leaseSection = key => refreshedSection('lease', async () => {
	await refreshLeases();
	return isHeld(key) && {lease: leaseOf(key), holder: await readHolder(key)};
}, data => data && isHeld(key) && [el('p.ttl', ...drawHolder(key, data.holder, key),
	claims.has(key) ? JOB_WARNING
		: data.lease === key ? 'Changing or deleting it ends the lease, which can stop that program.' : 'It is deleted when the lease ends.')]);

/* For a dialog that deletes or replaces TOP. The write must first await its check(), which fails if the warning lacks a key.
 * For a write that changes only some keys of TOP, CHANGED has those, and the directories that it deletes. */
export function leaseWarning(top, changed = [top]) {
	const touchedKeys = () => heldKeys(top).filter(key => changed.some(path => isWithin(key, path)));
	const keys = touchedKeys(), warning = el('p.ttl', {role: 'status'});
	for (const key of keys.slice(0, HOLDERS_SHOWN)) {
		const line = warning.appendChild(el('span.holder', ...drawHolder(key, '', top)));
		readHolder(key).then(holder => isHeld(key) && line.replaceWith(el('span.holder', ...drawHolder(key, holder, top))));
	}
	if (keys.length > HOLDERS_SHOWN) warning.append(`Programs hold ${count(keys.length - HOLDERS_SHOWN, 'more key')}. `);
	if (keys.some(key => !claims.has(key))) warning.append('If you go on, a running job or service may stop.');
	else if (keys.length > 0) warning.append(JOB_WARNING);
	warning.check = async () => {
		await readLeasedKeys(top, {}, changed);
		const shown = new Set(keys), taken = touchedKeys().find(key => !shown.has(key));
		if (taken) throw new Error(`A program holds ${taken} by now. Cancel, and look again.`);
	};
	return warning;
}
