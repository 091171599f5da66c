/* A queue in the panel of its directory: four numbers, each of which leads to its list. */
import {el, refreshedSection, timeText} from './base.js';
import {retryAllButton} from './job_actions.js';
import {newJobList} from './job_list.js';
import {FAILED, isFailedQueue, mayAskQueue, readNumbers} from './jobs.js';
import {isJob, isJobKey, parentOf, readDirectory, revision} from './tree.js';

const STATES = ['waiting', 'running', 'delayed', FAILED];

/* The `lists` of each directory, and the `state` that is chosen, so that the way back from a job leads to the same page.
 * A new tree, as after a login, begins again. */
const views = new WeakMap();

async function readChildren(dir) {
	if (!dir.children) await readDirectory(dir);
	return [...dir.children.values()].filter(node => !node.removed && !isJobKey(node.key));
}

const isFailedDirectory = node => node.isDir && node.name === FAILED;

/* A queue without jobs leaves no more than this, so it cannot be told from any other empty directory. */
async function isBare(dir) {
	const [first, ...others] = await readChildren(dir);
	return !first || (others.length === 0 && isFailedDirectory(first) && isBare(first));
}

/* Empty unless DIR is bare, has jobs, or has had some since it was opened. The directory of failed jobs shows the queue that it belongs to. */
export function queueSection(dir) {
	const queue = isFailedQueue(dir.key) && mayAskQueue(parentOf(dir.key)) ? parentOf(dir.key) : dir.key;
	if (views.get(dir)?.queue !== queue) views.set(dir, {queue, lists: new Map(STATES.map(state => [state, newJobList(queue, state)]))});
	const view = views.get(dir);
	let counted, hasHadJobs = false;

	/* Counting takes the server long in a long queue, so it needs a change. */
	async function countJobs() {
		if (counted?.revision !== revision) counted = {revision, ...await readNumbers(queue)};
		hasHadJobs ||= STATES.some(state => counted[state] > 0);
	}

	async function read() {
		if (!mayAskQueue(queue)) return null;
		const isEmpty = await isBare(dir), children = await readChildren(dir);
		if (!isEmpty && !hasHadJobs && !children.some(node => isJob(node.key) || isFailedDirectory(node))) return null;
		await countJobs();
		if (!isEmpty && !hasHadJobs) return null;
		view.state ??= queue === dir.key ? STATES.find(state => counted[state] > 0) : FAILED;
		const {since} = counted;
		return {numbers: Object.fromEntries(STATES.map(state => [state, counted[state]])), page: !document.hidden && await view.lists.get(view.state)?.read(),
			age: !Number.isNaN(since) && timeText((performance.now() - since) / 1000)};
	}

	function choose(state) {
		view.state = state;
		section.refresh().catch(() => {}); // the poll tries again
	}

	function draw({numbers, page, age}) {
		const drawNumber = state => el(`button.${state}`, {ariaPressed: state === page?.state, onclick: () => choose(state)},
			`${numbers[state].toLocaleString('en')} ${state}`);
		return [el('div.line.title', el('h2.queue', 'Queue: ', ...STATES.flatMap((state, n) => [n > 0 && ', ', drawNumber(state)])),
				retryAllButton(queue, numbers.failed, section.refresh)),
			el('p.hint.oldest', age && `The oldest waiting job has waited for ${age}.`),
			...page ? view.lists.get(page.state).draw(page, numbers[page.state], section.refresh) : []];
	}

	const section = refreshedSection(dir, read, data => data && draw(data));
	return section;
}
