/* The keys that last only while a program renews a lease: locks, registered services, and the keys that are bound to them.
 * Listings and events show them as ordinary keys, so the page reads the list of leases whenever its tree has changed.
 * A job has no lease, but counts as held too while it is running. */
import {count, el, json, readValue, refreshedSection} from './base.js';
import {isRunning, knownJob, readRunningJobs} from './jobs.js';
import {masked} from './masks.js';
import {isWithin, revision} from './tree.js';

const HOLDERS_SHOWN = 5;
const HOLDER_LENGTH = 200;
export const JOB_WARNING = 'A changed job runs a second time, and deleting it does not stop the worker.';

let known = new Map(); // the key of its lease, for each key that has one
let knownRevision = -1;
let reading = null;

export const hasLease = key => known.has(key);
export const isHeld = key => hasLease(key) || isRunning(key);

/* By default, the value of a lock names its holder in this way, which is no secret. */
export const namesHolder = value => /^pid \d+ on [\w.-]+$/.test(value);

/* Returns the keys at or below TOP that have a lease now. This needs a leader. */
export async function readLeasedKeys(top, options) {
	const before = revision, {leases} = await json('/v2/leases', options);
	known = new Map(leases.flatMap(lease => [lease.key, ...lease.keys].map(key => [key, lease.key])));
	knownRevision = before;
	return [...known.keys()].filter(key => isWithin(key, top));
}

/* A key gets or loses a lease only by a write, which changes the tree. After a failure, the next call tries again. */
export async function refreshLeases() {
	await reading; // it may have begun before the change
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
export const leaseSection = key => refreshedSection('lease', async () => {
	await refreshLeases();
	return hasLease(key) && {lease: known.get(key), holder: await readHolder(key)};
}, data => data && hasLease(key) && [el('p.ttl', ...drawHolder(key, data.holder, key),
	data.lease === key ? 'Changing or deleting it ends the lease, which can stop that program.' : 'It is deleted when the lease ends.')]);

const leasedAmong = paths => [...known.keys()].filter(key => paths.some(path => isWithin(key, path)));

/* Reads the leases again, and returns the running jobs that PATHS touch. */
const readHeld = async paths => (await Promise.all([readRunningJobs(paths), readLeasedKeys('/')]))[0];

function drawWarning(opened, paths, jobs) {
	const keys = leasedAmong(paths), warning = el('p.ttl', {role: 'status'});
	for (const key of keys.slice(0, HOLDERS_SHOWN)) {
		const line = warning.appendChild(el('span.holder', ...drawHolder(key, '', opened)));
		readHolder(key).then(holder => hasLease(key) && line.replaceWith(el('span.holder', ...drawHolder(key, holder, opened))));
	}
	if (keys.length > HOLDERS_SHOWN) warning.append(`Programs hold ${count(keys.length - HOLDERS_SHOWN, 'more key')}. `);
	if (keys.length > 0) warning.append('If you go on, a running job or service may stop. ');
	for (const {key, worker} of jobs.slice(0, HOLDERS_SHOWN)) {
		warning.append(el('span.holder', `A worker is running ${key === opened ? 'this job' : key}${worker ? `: ${worker}` : ''}. `));
	}
	if (jobs.length > HOLDERS_SHOWN) warning.append(`Workers are running ${count(jobs.length - HOLDERS_SHOWN, 'more job')}. `);
	if (jobs.length > 0) warning.append(JOB_WARNING);
	warning.check = async () => {
		const running = (await readHeld(paths)).map(job => job.key), shown = new Set([...keys, ...jobs.map(job => job.key)]);
		const taken = [...leasedAmong(paths), ...running].find(key => !shown.has(key));
		if (taken) throw new Error(`A program holds ${taken} by now. Cancel, and look again.`);
	};
	return warning;
}

/* For a dialog that deletes or replaces the opened value KEY. The write must first await its check(), which fails if the warning lacks a key. */
export const holderWarning = key => drawWarning(key, [key], isRunning(key) ? [knownJob(key)] : []);

/* The same for a write that changes PATHS, of which the directories end with a slash. OPENED is the key of the panel. */
export const readHoldersWarning = async (opened, paths) => drawWarning(opened, paths, await readHeld(paths));
