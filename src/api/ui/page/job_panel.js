/* What the panel, the editor and the dialogs of a key say if it is a job. */
import {count, el, refreshedSection} from './base.js';
import {wakeButton} from './job_actions.js';
import {FAILED, dueText, isFailedQueue, knownJob, refreshJobs} from './jobs.js';
import {JOB_WARNING} from './leases.js';
import {isJob, parentOf} from './tree.js';

function describeJob({key, state, worker, attempts, reason}) {
	const hasFailed = isFailedQueue(parentOf(key)) && state === 'waiting';
	const text = hasFailed ? 'This job has failed.'
		: state === 'running' ? `A worker is running this job${worker ? `: ${worker}` : ''}. ${JOB_WARNING}`
			: state === 'delayed' ? `This job is delayed, and ${dueText(knownJob(key))}.` : 'This job waits for a worker.';
	const tried = attempts > 0 && (state === 'running' ? `This is attempt ${attempts}.` : `It has had ${count(attempts, 'attempt')}.`);
	return {state: hasFailed ? FAILED : state, text: [text, tried, reason && `Last failure: ${reason}`].filter(Boolean).join(' ')};
}

/* For the panel and the editor of KEY. Empty unless it is a job. With HAS_BUTTON, it offers to retry the job or to run it now. */
export function jobSection(key, hasButton) {
	const section = isJob(key) && refreshedSection('job', async () => {
		await refreshJobs([key]);
		return knownJob(key) ? describeJob(knownJob(key)) : null;
	}, data => data && [el(data.state === 'running' ? 'p.ttl' : 'p.hint', data.text), hasButton && wakeButton({key, state: data.state}, section.refresh)]);
	return section;
}

/* For a dialog that writes KEY, or gives it another name. The server then takes it for a new job. False unless KEY is a job with a reason. */
export const reasonWarning = key => Boolean(knownJob(key)?.reason) &&
	el('p.ttl', `This makes it a new job, and erases the reason of its last failure: ${knownJob(key).reason}`);
