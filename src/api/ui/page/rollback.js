/* Finds the key at which a change is undone, shows the plan of that rollback, and carries it out. */
import {address, ask, drawCommand, el, json} from './base.js';
import {drawEffect} from './change.js';
import {confirmed} from './consent.js';
import {fitContext} from './differences.js';
import {mayLeave, movesIn, queueOf, readTransaction} from './job_moves.js';
import {isFailedQueue} from './jobs.js';
import {readHoldersWarning} from './leases.js';
import {valuesSwitch} from './masks.js';
import {mayReadInside, mayWriteInside} from './rights.js';
import {readPullersWarning} from './rollout.js';
import {markPlace} from './running.js';
import {isJob, isJobKey, isRemoval, isWithin, parentOf, withSlash} from './tree.js';
import {needsCommand} from './whole_tree.js';

const MESSAGE_BYTES_MAX = 1024;
const PREVIEW_CHANGES = 100;
const ATTEMPTS_MAX = 5;
const NOTHING_TO_UNDO = 401, NO_HISTORY = 605; // error codes of the API

export const historyOf = key => address(key, 'history');
export const indexOf = change => change.node.modifiedIndex;

export const readPlan = (path, options) => json(`${path}&dryRun`, {method: 'POST', isDryRun: true, ...options});

/* A plan can hide an edit in a binary value. */
const showsAll = plan => !plan.more && !plan.changes.some(({prevNode}) => prevNode?.value?.includes('\ufffd'));
/* A key gets back its time of expiry, so the seconds until then fall from one plan to the next. */
const planText = plan => JSON.stringify(plan.changes, (name, value) => (name === 'ttl' ? true : value));
const isSamePlan = (a, b) => showsAll(a) && showsAll(b) && planText(a) === planText(b);

/* A write that the rollback leaves alone, such as a heartbeat, changes the key but not the plan. */
async function writeAsPlanned(path, body, plan, attempts = ATTEMPTS_MAX) {
	try {
		return await json(`${path}&keys`, {method: 'POST', body, headers: {'If-Match': `"${plan.treeIndex}"`}});
	} catch (error) {
		if (error.status !== 412 && !error.job) throw error;
		const again = attempts > 1 && await readPlan(path).catch(() => null);
		if (again && isSamePlan(plan, again)) return writeAsPlanned(path, body, again, attempts - 1);
		throw new Error('Somebody has changed this meanwhile. Cancel, and look again.');
	}
}

function adviseSteps(key, to, takesJobs) {
	const {message, command} = needsCommand(`This is too much for one transaction. To undo all changes of ${key} after index ${to}, run:`,
		['rollback', '--in-steps', ...takesJobs ? ['--jobs'] : [], '--to', String(to), key]);
	return el('p.ttl', message, drawCommand(command));
}

/* The values that PLAN writes, and all that it deletes. If it does not name them all, all of KEY. */
function pathsOf(key, plan) {
	if (plan.more) return [key, withSlash({key})];
	return plan.changes.filter(change => isRemoval(change) || !change.node.dir).map(({node, prevNode}) => (prevNode?.dir ? withSlash(node) : node.key));
}

function describeSkipped({skipped, skippedKeys = []}) {
	const names = skippedKeys.filter(key => !isJobKey(key)), unnamed = skipped - skippedKeys.length;
	const list = [names.join(', '), unnamed > 0 && `${unnamed}${names.length > 0 ? ' more' : ' keys'}`].filter(Boolean).join(' and ');
	return list && `Left alone because of a TTL or a lease: ${list}\nTo bring back a key with a TTL, open that key.`;
}

/* What the user may not expect of PLAN. */
function warnOfPlan(plan, undoesMove, movesJobs) {
	const jobs = undoesMove ? [] : plan.changes.filter(({node}) => isJob(node.key) && !isFailedQueue(parentOf(node.key)));
	const returnsJob = jobs.some(change => !change.prevNode), dropsJob = !movesJobs && jobs.some(isRemoval);
	return [plan.halfMove && 'This undoes only half of a move. It does not bring the keys back to their old name. ' +
			`To restore that name, undo the change at index ${plan.halfMove} there too.`,
		undoesMove && plan.skipped > 0 && 'Keys with a TTL stay at the new name. To keep the directory together, cancel, and rename it again.',
		returnsJob && 'A job that comes back runs again.', dropsJob && 'A waiting job that is deleted never runs.'].filter(Boolean).join(' ');
}

/* For catch(): the server refuses to take jobs along unless it is told to, and names one as `job`. */
function ifTakesJobs(error) {
	if (!error.job) throw error;
	return {job: error.job};
}

const confirmJobs = (key, job) => confirmed(`Take the jobs in ${key} along?`, 'Include the jobs',
	el('p.ttl', `This would bring back jobs that are done, so that they run again, or delete jobs that wait, such as ${job}.`),
	el('p.hint', 'To leave the queue alone, cancel, and undo single changes, or open a directory without the queue. Otherwise, you see all changes next.'));

/* Shows what the rollback of KEY with QUERY would change, and returns whether it was done. It brings back values of index TO.
 * The write fails if it would then change something else. */
export async function rollBack(opened, key, {query, to, question, verb, undoesMove, movesJobs}) {
	const isStillHere = markPlace();
	let path = `${historyOf(key)}?${query}`, plan = await readPlan(path).catch(ifTakesJobs);
	const {job} = plan;
	if (job) {
		if (!isStillHere() || !await confirmJobs(key, job)) return false;
		path += '&jobs=true';
		plan = await readPlan(path);
	}
	const paths = pathsOf(key, plan), [workers, pullers] = await Promise.all([readHoldersWarning(opened, paths), readPullersWarning(paths)]);
	if (!isStillHere()) return false;
	const total = plan.written + plan.deleted, shown = plan.changes.slice(0, PREVIEW_CHANGES);
	const message = el('input', {placeholder: 'Message (optional)', ariaLabel: 'Message', autofocus: true, hidden: total === 0});
	const write = async () => {
		if (new Blob([message.value]).size > MESSAGE_BYTES_MAX) throw new Error(`A message can have ${MESSAGE_BYTES_MAX} bytes at most.`);
		const body = message.value ? new URLSearchParams({message: message.value}) : undefined;
		await workers.check();
		let done = await writeAsPlanned(path, body, plan);
		/* A directory has lost its ttl, and its keys follow. */
		while (done.remaining > 0) done = await json(`${path}&keys`, {method: 'POST', body});
	};
	const effects = el('div.plan', ...shown.map(change => drawEffect(change, opened)));
	const toggle = effects.querySelector('.masked') && valuesSwitch();
	toggle?.addEventListener('click', () => fitContext(effects));
	const answer = ask(`${question} ${total ? `${plan.written} to write, ${plan.deleted} to delete.` : 'Nothing would change.'}`,
		el('button.main', {disabled: total === 0 || plan.remaining > 0}, verb), write,
		el('p.ttl', warnOfPlan(plan, undoesMove, movesJobs)), workers, pullers,
		toggle, effects,
		el('p.hint', total > shown.length && `and ${total - shown.length} more`),
		el('p.hint', describeSkipped(plan)),
		plan.remaining > 0 && adviseSteps(key, to, Boolean(job)), message);
	fitContext(effects);
	return answer;
}

export const isRefusal = error => error.conflicts || [NOTHING_TO_UNDO, NO_HISTORY].includes(error.code);
export const readUndoPlan = (key, last) => readPlan(`${historyOf(key)}?change=${last}&keys`, {quiet: true});
export const mayUndo = key => mayReadInside(key) && mayWriteInside(key);
const readChangeUpTo = async (key, index) => (await json(`${historyOf(key)}?hidden&keys&limit=1&before=${index + 1}`, {quiet: true})).changes[0];

async function fitsOneUndo(key, last) {
	const plan = await readUndoPlan(key, last).catch(error => { if (!isRefusal(error)) throw error; });
	return plan && !plan.remaining;
}

/* The lowest key at or above KEY whose history has all of the INDEXES, if the user may undo there. */
async function findCommonParent(key, indexes) {
	if (!mayUndo(key)) return null;
	const changes = await Promise.all(indexes.map(index => readChangeUpTo(key, index)));
	if (changes.every((change, n) => change && indexOf(change) === indexes[n])) return key;
	return key === '/' ? null : findCommonParent(parentOf(key), indexes);
}

/* The history of a key shows the deletion of a directory above it as its own. An undo of that key alone would block the undo of the rest.
 * So this returns the key at which the whole deletion is undone, as far as the user may and the server can.
 * But the undo of a directory leaves out a value with a TTL, which therefore keeps its own. */
async function findWholeDeletion(scope, rules, changes, last) {
	const removal = changes.find(change => isRemoval(change) && change.node.key === scope);
	const mayUndoAt = dir => (!rules.length || rules.some(rule => isWithin(dir, rule.key))) && mayUndo(dir);
	let highest = scope;
	while (highest !== '/' && mayUndoAt(parentOf(highest))) highest = parentOf(highest);
	if (!removal || highest === scope || (removal.prevNode?.expiration && !removal.prevNode.dir)) return scope;
	const whole = await readChangeUpTo(highest, indexOf(removal));
	if (!whole || whole.node.key === scope) return scope;
	const isAlone = whole.txn === indexOf(whole) && !whole.last;
	for (const key of new Set([isAlone ? whole.node.key : highest, whole.node.key])) {
		if (await fitsOneUndo(key, last)) return key;
	}
	return scope;
}

/* As findWholeChange, if the transaction moves jobs. Half of its undo would lose a job, or double it. */
async function findJobMoves(scope, changes) {
	const half = changes.find(change => mayLeave(change, scope)), queue = half ? queueOf(half.node.key) : scope;
	if (half && !mayUndo(queue)) {
		const directory = parentOf(half.node.key), {isWhole} = mayUndo(directory) ? await readTransaction(directory, half) : {};
		return !isWhole && {refusal: new Error(`This may have moved a job, so its undo needs the permission to read and write all of ${queue}.`)};
	}
	const jobMoves = movesIn(half ? (await readTransaction(queue, half)).changes : changes);
	return jobMoves.length > 0 && {whole: queue, jobMoves};
}

/* Returns the key, `whole`, at which a transaction is undone, with the `oldName` if that undoes a move, or the `jobMoves` that it undoes.
 * Or else it returns a `refusal`. An undo of half a move would delete the only copy, and a rollback may have moved keys back.
 * CHANGES are those at SCOPE of the transaction that ends at index LAST. */
export async function findWholeChange(scope, rules, changes, last) {
	const [{kind, txn}] = changes;
	const ofJobs = kind !== 'move' && await findJobMoves(scope, changes);
	if (ofJobs) return ofJobs;
	const parent = txn < last && ['move', 'rollback'].includes(kind) && await findCommonParent(scope, [txn, last]);
	if (!parent || (parent !== scope && !await fitsOneUndo(parent, last))) return {whole: await findWholeDeletion(scope, rules, changes, last)};
	const end = kind === 'move' && await readChangeUpTo(parent, last);
	if (end && isRemoval(end)) return {whole: parent, oldName: end.node.key}; // a move deletes its source last
	return {whole: parent === scope ? await findWholeDeletion(scope, rules, changes, last) : parent};
}
