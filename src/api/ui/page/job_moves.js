/* A job gets another key when it fails, is retried, or is given back. One transaction deletes the old key and creates the new one,
 * and only the history tells that the two belong together. */
import {address, json} from './base.js';
import {isFailedQueue} from './jobs.js';
import {isJob, isRemoval, isWithin, nameOf, parentOf} from './tree.js';

const MOVES_FOLLOWED = 20;

/* The directory that has both keys of each move of the job KEY. */
export const queueOf = key => (isFailedQueue(parentOf(key)) ? parentOf(parentOf(key)) : parentOf(key));

const lastOf = change => change.last ?? change.node.modifiedIndex;
const isJobChange = ({node}) => isJob(node.key) && !node.dir;
const readHistory = async (key, query) => (await json(`${address(key, 'history')}?hidden&keys&quorum=true&${query}`, {quiet: true})).changes;

/* Whether CHANGE can be one half of a move whose other half lies outside of SCOPE. */
export const mayLeave = (change, scope) => isJobChange(change) && change.txn < lastOf(change) && !isWithin(queueOf(change.node.key), scope);

/* Returns the `changes` in DIRECTORY of the transaction to which CHANGE belongs, and whether they are all that it has. */
export async function readTransaction(directory, change) {
	const size = lastOf(change) - change.txn + 1;
	const changes = (await readHistory(directory, `limit=${size}&before=${lastOf(change) + 1}`)).filter(({txn}) => txn === change.txn);
	return {changes, isWhole: changes.length === size};
}

/* The name that the job KEY gets if it is given back: the index of its take, which wrote the claim and then the note. CHANGES delete those. */
function nameOfTake(key, changes) {
	const createdIndex = kind => changes.find(({node}) => node.key === `${parentOf(key)}/_copse-${kind}-${nameOf(key)}`)?.node.createdIndex;
	return String(createdIndex('attempt') - 1 || createdIndex('claim')).padStart(nameOf(key).length, '0');
}

/* The moves among the CHANGES of one transaction, each `from` one key `to` another. A job keeps its name, unless it is given back. */
export function movesIn(changes) {
	const removals = changes.filter(isRemoval), sources = removals.filter(isJobChange).map(({node}) => node.key);
	const targets = new Map(changes.filter(change => isJobChange(change) && !isRemoval(change)).map(({node}) => [nameOf(node.key), node.key]));
	const targetOf = from => targets.get(nameOf(from)) ?? (sources.length === 1 && targets.get(nameOfTake(from, removals)));
	return sources.map(from => ({from, to: targetOf(from)})).filter(move => move.to);
}

/* For a job whose KEY is gone. The result has the key that it has `now`, or `hasEnded`, or neither if the history does not tell. */
export async function followJob(key) {
	for (let moves = 0; moves <= MOVES_FOLLOWED; moves++) {
		const [change] = await readHistory(key, 'limit=1');
		if (!change) break;
		if (!isRemoval(change)) return moves > 0 ? {now: key} : {};
		const {changes = []} = mayLeave(change, key) ? await readTransaction(queueOf(key), change) : {};
		const move = movesIn(changes).find(({from}) => from === key);
		if (!move) return {hasEnded: !change.kind}; // a rename or an undo may have put it anywhere
		key = move.to;
	}
	return {};
}
