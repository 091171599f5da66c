/* A queue and a job in the panel. */
import {actionButton, address, ask, count, el, json, linkTo, refreshedSection, timeText} from './base.js';
import {FAILED, dueText, isFailedQueue, knownJob, mayAskQueue, readQueue, refreshJobs} from './jobs.js';
import {JOB_WARNING} from './leases.js';
import {mayWriteInside} from './rights.js';
import {isJob, parentOf, readDirectory, revision} from './tree.js';

const JOBS_SHOWN = 20; // and as many failed ones
const STATES = ['waiting', 'running', 'delayed', 'failed'];

const looksLikeQueue = dir => dir.children.get(FAILED)?.isDir || [...dir.children.values()].some(node => isJob(node.key));

/* The numbers of QUEUE, its first `jobs`, and its first `failedJobs`. */
async function readOverview(queue) {
	const readAt = revision, said = await readQueue(queue, JOBS_SHOWN);
	const failedJobs = said.failed > 0 ? (await readQueue(`${queue}/${FAILED}`, JOBS_SHOWN)).jobs : [];
	return {...said, failedJobs, revision: readAt, waitsSince: performance.now() - said.age * 1000};
}

const rowOf = (job, state = job.state) => ({key: job.key, attempts: job.attempts, reason: job.reason,
	state: state === 'delayed' ? `delayed, ${dueText(job)}` : state === 'running' && job.worker ? `running: ${job.worker}` : state});

const drawRow = ({key, state, attempts, reason}) => el('tr', {identity: key}, el('td', linkTo(key, key.replace(/.*\/0*(?=.)/, ''))),
	el('td', state), el('td', attempts > 0 && String(attempts)), el('td', reason));

function askToRetry(queue, failed) {
	return ask(`Retry the failed jobs of ${queue}?`, el('button.main', 'Retry'), async () => {
		await json(address(queue, 'pop'), {method: 'PUT', body: new URLSearchParams({retry: true})});
	}, el('p', `This moves ${count(failed, 'job')} back into the queue, and any that fail meanwhile. Their attempts begin again.`));
}

/* Empty unless DIR has jobs, or has had some since it was opened. The directory of failed jobs shows the queue that it belongs to. */
export function queueSection(dir) {
	const queue = isFailedQueue(dir.key) && mayAskQueue(parentOf(dir.key)) ? parentOf(dir.key) : dir.key;
	let overview, hasHadJobs = false;
	const section = refreshedSection(dir, async () => {
		if (!dir.children) await readDirectory(dir);
		if (!mayAskQueue(queue) || (!hasHadJobs && !looksLikeQueue(dir))) return null;
		if (overview?.revision !== revision) overview = await readOverview(queue); // counting takes the server long in a long queue
		hasHadJobs ||= STATES.some(state => overview[state] > 0);
		if (!hasHadJobs) return null;
		const {waitsSince, jobs, failedJobs} = overview;
		return {numbers: STATES.map(state => overview[state]), age: !Number.isNaN(waitsSince) && timeText((performance.now() - waitsSince) / 1000),
			rows: [...jobs.map(job => rowOf(job)), ...failedJobs.map(job => rowOf(job, FAILED))]};
	}, data => {
		if (!data) return false;
		const {numbers, age, rows} = data, failed = numbers.at(-1), total = numbers.reduce((sum, n) => sum + n);
		const retry = () => askToRetry(queue, failed).then(section.refresh).catch(() => {}); // the poll tries again
		return [el('div.line.title', el('h2.queue', `Queue: ${STATES.map((state, n) => `${numbers[n].toLocaleString('en')} ${state}`).join(', ')}`),
				failed > 0 && mayWriteInside(queue) && actionButton('retry', 'Retry the failed jobs', retry)),
			el('p.hint', age && `The oldest waiting job has waited for ${age}.`),
			rows.length > 0 && el('div.jobs', el('table', el('tr', ...['Job', 'State', 'Attempts', 'Last failure'].map(title => el('th', title))), ...rows.map(drawRow))),
			el('p.hint', total > rows.length && `This table has only ${count(rows.length, 'job')}. The tree has all.`)];
	});
	return section;
}

function describeJob({key, state, worker, attempts, reason}) {
	const text = isFailedQueue(parentOf(key)) && state === 'waiting' ? 'This job has failed.'
		: state === 'running' ? `A worker is running this job${worker ? `: ${worker}` : ''}. ${JOB_WARNING}`
			: state === 'delayed' ? `This job is delayed, and ${dueText(knownJob(key))}.` : 'This job waits for a worker.';
	const tried = attempts > 0 && (state === 'running' ? `This is attempt ${attempts}.` : `It has had ${count(attempts, 'attempt')}.`);
	return {isRunning: state === 'running', text: [text, tried, reason && `Last failure: ${reason}`].filter(Boolean).join(' ')};
}

/* For the panel and the editor of KEY. Empty unless it is a job. */
export const jobSection = key => isJob(key) && refreshedSection('job', async () => {
	await refreshJobs([key]);
	return knownJob(key) ? describeJob(knownJob(key)) : null;
}, data => data && [el(data.isRunning ? 'p.ttl' : 'p.hint', data.text)]);

/* For a dialog that writes KEY, or gives it another name. The server then takes it for a new job. False unless KEY is a job with a reason. */
export const reasonWarning = key => Boolean(knownJob(key)?.reason) &&
	el('p.ttl', `This makes it a new job, and erases the reason of its last failure: ${knownJob(key).reason}`);
