/* The jobs of a queue that are in one state, a page at a time. */
import {actionButton, count, el, linkTo, timeText, withRetry} from './base.js';
import {deleteJobButton, wakeButton} from './job_actions.js';
import {LISTED_MAX, readJobsIn, timeUntilDue} from './jobs.js';
import {masked} from './masks.js';
import {revision} from './tree.js';

const PAGE_JOBS = 20;
const SKIPPED_JOBS_MAX = 20000; // the way to the last page leads through all others
const AGE_TITLES = {waiting: 'Waiting for', running: 'Running for', delayed: 'Delayed for', failed: 'Failed'};

/* The keys after which the pages begin, from the second one on. */
async function readPageStarts(queue, state) {
	const keys = [];
	for (let more = true; more && keys.length < SKIPPED_JOBS_MAX;) {
		const page = await readJobsIn(queue, state, LISTED_MAX, keys.at(-1));
		keys.push(...page.jobs.map(job => job.key));
		more = page.more;
	}
	return keys.slice(0, -1).filter((_, n) => (n + 1) % PAGE_JOBS === 0);
}

function ageText({since, state}) {
	if (Number.isNaN(since)) return '';
	return timeText((performance.now() - since) / 1000) + (state === 'failed' ? ' ago' : '');
}

const rowOf = job => ({...job, age: ageText(job), dueIn: job.state === 'delayed' && timeUntilDue(job)});

const drawValue = ({preview, size}) => (size > 0 ? masked([preview, new Blob([preview]).size < size && ' …']) : el('span.hint', 'empty'));

/* Each has a class, a title, and the content of its cell. A column without any content is left out. */
const columnsOf = state => [
	['job', 'Job', ({key}) => linkTo(key, key.replace(/.*\/0*(?=.)/, ''))],
	['job-value', 'Value', drawValue],
	['time', AGE_TITLES[state], row => row.age],
	['time', 'Due in', row => row.dueIn],
	['attempts', 'Attempts', row => row.attempts > 0 && String(row.attempts)],
	['worker', state === 'running' ? 'Worker' : 'Last worker', row => row.worker],
	['reason', 'Last failure', row => row.reason]];

function drawTable(state, rows, refresh) {
	const columns = columnsOf(state).filter(([, , draw]) => rows.some(draw));
	const drawRow = row => el('tr', {identity: row.key}, ...columns.map(([kind, title, draw]) => el(`td.${kind}`, {title}, draw(row))),
		el('td.actions', wakeButton(row, refresh), deleteJobButton(row, refresh)));
	return el('table', el('tr', ...columns.map(([, title]) => el('th', title)), el('th', {ariaLabel: 'Actions'})), ...rows.map(drawRow));
}

/* read() returns what draw(DATA, TOTAL, REFRESH) shows. TOTAL is the number of jobs in STATE, and REFRESH reads and draws the list again. */
export function newJobList(queue, state) {
	let starts = []; // as readPageStarts, up to the page that is shown
	let last = null; // the page as it was last read

	async function readPage() {
		const wanted = starts;
		if (last?.starts === wanted && last.revision === revision) return last;
		last = {starts: wanted, revision, ...await readJobsIn(queue, state, PAGE_JOBS, wanted.at(-1))};
		if (last.jobs.length > 0 || wanted.length === 0) return last;
		if (starts === wanted) starts = wanted.slice(0, -1); // the jobs of this page are gone
		return readPage();
	}

	/* After a failure, no row stays, because it may be in another state by now. */
	const read = () => readPage().then(page => ({state, starts: page.starts, rows: page.jobs.map(rowOf), more: page.more}),
		error => ({state, failure: error.message}));

	function drawPager({starts: shown, rows, more}, total, refresh) {
		const turn = (text, isPossible, findStarts) => Object.assign(actionButton(text.toLowerCase(), text, () =>
			withRetry('The jobs cannot be read.', async () => {
				starts = await findStarts();
				await refresh();
			})), {disabled: !isPossible});
		return el('div.line.pager', el('span.hint', `Page ${shown.length + 1} · ${rows.length} of ${count(total, 'job')}`),
			turn('First', shown.length > 0, () => []),
			turn('Previous', shown.length > 0, () => shown.slice(0, -1)),
			turn('Next', more, () => [...shown, rows.at(-1).key]),
			total <= SKIPPED_JOBS_MAX && turn('Last', more, () => readPageStarts(queue, state)));
	}

	function draw(data, total, refresh) {
		if (data.failure) return [el('p.error.unlisted', `The ${state} jobs cannot be listed. ${data.failure}`)];
		if (data.rows.length === 0) return [el('p.hint', `There are no ${state} jobs.`)];
		return [(data.more || data.starts.length > 0) && drawPager(data, total, refresh),
			el('div.jobs', {identity: `${state} ${data.starts.length}`}, drawTable(state, data.rows, refresh))];
	}

	return {read, draw};
}
