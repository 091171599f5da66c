/* The jobs of queues, as GET /v2/pop tells of them. The page never looks into the hidden keys of a job. Their events only make it ask again. */
import {address, count, json, timeText} from './base.js';
import {mayReadInside} from './rights.js';
import {find, ifAbsent, isJob, isJobKey, parentOf, revision} from './tree.js';

export const LISTED_MAX = 1000; // of one request
const KNOWN_MAX = 5000;
const SEARCHED_KEYS_MAX = 20000; // of a directory that is searched for queues
const NAME_DIGITS = 20;
const RANDOM_SUFFIX = /, [0-9a-f]{16}$/; // that copse pop adds to its name
const OLD_REFUSALS = /invalid value for "(list|retry)"|this is no receipt/; // of 3.2.0, whose error code has other causes too
const NOT_A_DIRECTORY = 104, INVALID_FIELD = 209; // error codes of the API

const known = new Map(); // by key: the `job`, which is missing if there is none, and the `revision` of the tree at which it was read

export const mayAskQueue = queue => queue !== '/' && mayReadInside(queue);
/* The jobs that have failed are a queue of their own. */
export const FAILED = 'failed';
export const isFailedQueue = queue => queue.endsWith(`/${FAILED}`) && parentOf(queue) !== '/';

/* The time of the page's clock at which something began that the server SAID has an `age`. NaN if it has none. */
const sinceOf = said => performance.now() - said.age * 1000;

/* This needs a leader. Each job gets the time `since` which it is in its state, and a delayed one the time at which it is `due`. */
async function askQueue(queue, query) {
	const said = await json(address(queue, 'pop') + (query ? `?${new URLSearchParams(query)}` : ''), {quiet: true}).catch(error => {
		if (error.code !== NOT_A_DIRECTORY) throw error;
		return {waiting: 0, running: 0, delayed: 0, failed: 0, jobs: []};
	});
	for (const job of said.jobs ?? []) {
		job.since = sinceOf(job);
		job.due = performance.now() + (job.delay ?? 0) * 1000;
		job.worker &&= job.worker.replace(RANDOM_SUFFIX, '');
	}
	return said;
}

const pageQuery = (limit, after) => ({limit: Math.min(limit, LISTED_MAX), ...after && {after: after.slice(-NAME_DIGITS)}});

/* Returns the number of jobs in each state, and `since` when the oldest one has waited. */
export const readNumbers = queue => askQueue(queue).then(said => ({...said, since: sinceOf(said)}));

/* Returns up to LIMIT `jobs` after the key AFTER, and without AFTER also the four numbers. */
const readQueue = (queue, limit, after) => askQueue(queue, {list: true, ...pageQuery(limit, after)});

/* For catch(): during an upgrade, the proxy can turn to a member of 3.2.0, which refuses to list one state, and to retry one job. */
export function ifTooOld(error) {
	if (error.code !== INVALID_FIELD || !OLD_REFUSALS.test(error.cause)) throw error;
	throw new Error('The member that responds is too old for this. It works again once that member is upgraded.');
}

/* Returns up to LIMIT `jobs` in STATE after the key AFTER, and whether there are `more`. They also have the beginning of their values. */
export const readJobsIn = (queue, state, limit, after) => askQueue(queue, {list: state, ...pageQuery(limit, after)}).catch(ifTooOld);

function nameBefore(key) {
	const number = BigInt(key.slice(-NAME_DIGITS));
	return number > 0 && String(number - 1n).padStart(NAME_DIGITS, '0');
}

/* Reads the jobs with these KEYS. Neighbours take one request. It stops early if IS_WANTED returns false. */
async function readJobs(keys, isWanted = () => true) {
	if (known.size > KNOWN_MAX) known.clear();
	for (const [queue, group] of Map.groupBy(new Set(keys), parentOf)) {
		for (let rest = group.sort(); rest.length > 0 && isWanted();) {
			const readAt = revision, {jobs, more} = mayAskQueue(queue) ? await readQueue(queue, rest.length, nameBefore(rest[0])) : {jobs: []};
			const isCovered = key => !more || key <= jobs.at(-1).key;
			for (const key of rest.filter(isCovered)) known.set(key, {revision: readAt, job: jobs.find(job => job.key === key)});
			rest = rest.filter(key => !isCovered(key));
		}
	}
}

/* Makes knownJob current for those of KEYS that are jobs. */
export const refreshJobs = keys => readJobs(keys.filter(key => isJob(key) && known.get(key)?.revision !== revision), () => !document.hidden);

export const knownJob = key => known.get(key)?.job;
export const isRunning = key => knownJob(key)?.state === 'running';

function queuesInTree(dir) {
	const children = [...dir?.children?.values() ?? []];
	return [...children.some(node => isJob(node.key)) ? [dir.key] : [], ...children.filter(node => node.children).flatMap(queuesInTree)];
}

/* The queues at or below DIRECTORY that may have a running job. If it has too many keys to list, only those that the tree has read. */
async function findQueues(directory) {
	const list = async query => (await json(`${address(directory)}?keys&${query}`)).node;
	const queuesOf = node => (node.nodes ?? []).flatMap(child => (isJobKey(child.key) ? [node.key ?? '/'] : queuesOf(child)));
	if (!mayReadInside(directory) || (await list('depth=0')).count > SEARCHED_KEYS_MAX) return queuesInTree(find(directory));
	return queuesOf(await list('recursive=true&hidden&quorum=true'));
}

async function readRunningIn(queue) {
	const found = [];
	for (let after, running; ;) {
		const {jobs, more, ...numbers} = await readQueue(queue, LISTED_MAX, after);
		running ??= numbers.running;
		found.push(...jobs.filter(job => job.state === 'running'));
		if (!more || found.length >= running) return found;
		after = jobs.at(-1).key;
	}
}

/* The lowest directory that holds all DIRECTORIES. Each ends with a slash, and so does the result. */
function holderOfAll(directories) {
	let holder = directories[0];
	while (!directories.every(directory => directory.startsWith(holder))) holder = holder.replace(/[^/]+\/$/, '');
	return holder;
}

/* The jobs that are running now, among PATHS and in those of them that end with a slash. */
export async function readRunningJobs(paths) {
	const keys = paths.filter(isJob), directories = paths.filter(path => path.endsWith('/'));
	await readJobs(keys);
	const found = keys.filter(isRunning).map(knownJob);
	const queues = directories.length > 0 && await findQueues(holderOfAll(directories)).catch(ifAbsent) || [];
	for (const queue of new Set(queues)) {
		if (mayAskQueue(queue) && directories.some(directory => `${queue}/`.startsWith(directory))) found.push(...await readRunningIn(queue));
	}
	return found;
}

export const timeUntilDue = job => timeText(Math.max(Math.ceil((job.due - performance.now()) / 1000), 0));
export const dueText = job => `due in ${timeUntilDue(job)}`;

/* For the row of KEY in the tree. Empty unless it is a job that a worker has had, or that is delayed. */
export function jobText(key) {
	const job = knownJob(key);
	if (job?.state === 'running') return job.worker ? `held by ${job.worker}` : 'held';
	return job?.state === 'delayed' ? dueText(job) : job?.attempts > 0 ? count(job.attempts, 'attempt') : '';
}
