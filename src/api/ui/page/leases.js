/* The keys that last only while a program renews a lease: locks, registered services, and the keys that are bound to them.
 * Listings and events show them as ordinary keys, so the page reads the list of leases whenever its tree has changed. */
import {count, el, json, readValue, refreshedSection} from './base.js';
import {masked} from './masks.js';
import {isWithin, revision} from './tree.js';

const HOLDERS_SHOWN = 5;
const HOLDER_LENGTH = 200;

let known = new Map(); // the key of its lease, for each key that has one
let knownRevision = -1;
let reading = null;

export const hasLease = key => known.has(key);

/* By default, the value of a lock names its holder in this way, which is no secret. A claim of pop adds a random number. */
export const namesHolder = value => /^pid \d+ on [\w.-]+(, [0-9a-f]{16})?$/.test(value);

/* Returns the keys at or below TOP that have a lease now. This needs a leader. */
export async function readLeasedKeys(top, options) {
	const before = revision, {leases} = await json('/v2/leases', options);
	known = new Map(leases.flatMap(lease => [lease.key, ...lease.keys].map(key => [key, lease.key])));
	knownRevision = before;
	return leasedKeys(top);
}

const leasedKeys = top => [...known.keys()].filter(key => isWithin(key, top));

/* A key gets or loses a lease only by a write, which changes the tree. After a failure, the next call tries again. */
export async function refreshLeases() {
	if (knownRevision !== revision) reading ??= readLeasedKeys('/', {quiet: true}).catch(() => {}).finally(() => { reading = null; });
	await reading;
}

/* The value of the lease of KEY. Without it, the page still says that a program holds the key. */
const readHolder = key => readValue(known.get(key)).then(read => read?.value.slice(0, HOLDER_LENGTH), () => '');

/* OPENED is the key of the panel. */
function drawHolder(key, holder, opened) {
	const lease = known.get(key);
	return [`A program holds ${key === opened ? 'this key' : key}`, lease !== key && ` through the lease ${lease}`,
		...holder ? [': ', namesHolder(holder) ? holder : masked([holder], lease === opened)] : [], '. '];
}

/* For the panel and the editor of KEY. Empty unless it has a lease. */
export const leaseSection = key => refreshedSection(async () => {
	await refreshLeases();
	return hasLease(key) && {lease: known.get(key), holder: await readHolder(key)};
}, data => data && hasLease(key) && [el('p.ttl', ...drawHolder(key, data.holder, key),
	data.lease === key ? 'Changing or deleting it ends the lease, which can stop that program.' : 'It is deleted when the lease ends.')]);

/* For a dialog that deletes or replaces TOP. The write must first await its check(), which fails if the warning lacks a key. */
export function leaseWarning(top) {
	const keys = leasedKeys(top), warning = el('p.ttl', {role: 'status'});
	for (const key of keys.slice(0, HOLDERS_SHOWN)) {
		const line = warning.appendChild(el('span.holder', ...drawHolder(key, '', top)));
		readHolder(key).then(holder => hasLease(key) && line.replaceWith(el('span.holder', ...drawHolder(key, holder, top))));
	}
	if (keys.length > HOLDERS_SHOWN) warning.append(`Programs hold ${count(keys.length - HOLDERS_SHOWN, 'more key')}. `);
	if (keys.length > 0) warning.append('If you go on, a running job or service may stop.');
	warning.check = async () => {
		const shown = new Set(keys), taken = (await readLeasedKeys(top)).find(key => !shown.has(key));
		if (taken) throw new Error(`A program holds ${taken} by now. Cancel, and look again.`);
	};
	return warning;
}
