/* The buttons that retry, run or delete jobs. Each calls DONE after its dialog. */
import {actionButton, address, ask, count, el, json, readText, request, withRetry} from './base.js';
import {undoHint} from './history.js';
import {queueOf} from './job_moves.js';
import {FAILED, ifTooOld} from './jobs.js';
import {readHoldersWarning} from './leases.js';
import {leadTo} from './masks.js';
import {mayReadInside, mayWrite, mayWriteInside} from './rights.js';
import {markPlace} from './running.js';
import {nameOf, parentOf, receive} from './tree.js';

const GONE = 'This job has ended or moved meanwhile.';
/* By the error code of the API. */
const WAKE_REFUSALS = {100: GONE, 101: 'A worker is running this job by now.', 105: 'The queue has another job of this name. Rename or delete one of them.'};
const DELETE_REFUSALS = {100: GONE, 101: 'Somebody has changed this job. Cancel, and look again.'};

/* For catch(). */
const inWordsOf = refusals => error => { throw error.code in refusals ? new Error(refusals[error.code]) : error; };

const mayManage = queue => mayReadInside(queue) && mayWriteInside(queue);
const button = (kind, text, act, done) => actionButton(kind, text, () => act().then(done).catch(() => {})); // the poll tries DONE again

function askToRetryAll(queue, failed) {
	return ask(`Retry the failed jobs of ${queue}?`, el('button.main', 'Retry'), async () => {
		const {blocked} = await json(address(queue, 'pop'), {method: 'PUT', body: new URLSearchParams({retry: true})});
		if (blocked) throw new Error(`${blocked} stays, because the queue has another job of this name. Rename or delete one of them.`);
	}, el('p', `This moves ${count(failed, 'job')} back into the queue, and any that fail meanwhile. Their attempts begin again.`));
}

export const retryAllButton = (queue, failed, done) => failed > 0 && mayManage(queue) &&
	button('retry', 'Retry the failed jobs', () => askToRetryAll(queue, failed), done);

async function wake(queue, key) {
	const response = await request(address(queue, 'pop'), {method: 'PUT', body: new URLSearchParams({retry: key})});
	if (!response.ok) await readText(response).catch(ifTooOld).catch(inWordsOf(WAKE_REFUSALS));
}

async function askToRetry(queue, key) {
	const isStillHere = markPlace(), isOpened = location.hash === `#${encodeURI(key)}`;
	const isDone = await ask(`Retry ${key}?`, el('button.main', 'Retry'), () => wake(queue, key),
		el('p', 'This moves the job back into the queue. Its attempts begin again.'));
	if (isDone && isOpened && isStillHere()) leadTo(`${queue}/${nameOf(key)}`);
}

const askToRunNow = (queue, key) => ask(`Run ${key} now?`, el('button.main', 'Run now'), () => wake(queue, key),
	el('p', 'This ends the delay of the job, so that the next free worker can take it.'));

/* Only a failed or delayed job has this button. */
export function wakeButton({key, state}, done) {
	const queue = state === FAILED ? queueOf(key) : parentOf(key);
	if (!mayManage(queue)) return false;
	if (state === FAILED) return button('wake', 'Retry', () => askToRetry(queue, key), done);
	return state === 'delayed' && button('wake', 'Run now', () => askToRunNow(queue, key), done);
}

async function askToDelete({key, modifiedIndex, size}) {
	const isStillHere = markPlace(), workers = await readHoldersWarning(key, [key]);
	if (!isStillHere()) return;
	await ask(`Delete ${key}?`, el('button.danger', 'Delete'), async () => {
		await workers.check();
		receive(await json(`${address(key)}?prevIndex=${modifiedIndex}`, {method: 'DELETE'}).catch(inWordsOf(DELETE_REFUSALS)));
	}, workers, undoHint({key}, size));
}

/* JOB is a row of readJobsIn. */
export const deleteJobButton = (job, done) => mayWrite(job.key) && button('drop', 'Delete', () => withRetry('Not deleted.', () => askToDelete(job)), done);
