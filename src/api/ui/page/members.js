/* The members and what needs action, as GET /v2/status tells them. */
import {byId, duration, el, json, size} from './base.js';
import {redraw} from './redraw.js';

const PATIENCE_MS = 5000; // a frozen server must not look healthy

export let status = null; // null: unknown

export async function readStatus() {
	status = await json('/v2/status', {quiet: true, signal: AbortSignal.timeout(PATIENCE_MS)}).catch(() => null);
	drawMembers();
}

/* The other members that are up, each with its `name` and the `url` of its page. One that has the scheme of this page is preferred. */
export function otherPages() {
	return (status?.members ?? []).filter(({id, state}) => id !== status.self && state === 'up').flatMap(({id, name, clientURLs}) => {
		const urls = clientURLs?.filter(url => /^https?:/.test(url)) ?? [], url = urls.find(own => own.startsWith(location.protocol)) ?? urls[0];
		return url ? [{name: name || id, url: `${url}/ui/`}] : [];
	});
}

const known = (value, format = String) => (value === null ? el('span.hint', 'unknown') : format(value));

function row(member) {
	const {id, name, role, state, unreachableSeconds, memoryLimitBytes} = member;
	const cell = (title, ...content) => el('td', {title}, ...content);
	return el('tr', {identity: id},
		cell('Name', name || id, id === status.self && el('span.hint', ' (this one)')),
		cell('Role', role === 'leader' ? el('b', role) : known(role)),
		cell('State', el(state === 'up' ? 'span' : 'span.error', state, unreachableSeconds > 0 && ` for ${duration(unreachableSeconds)}`)),
		cell('Lag', known(member.lag)),
		cell('Version', known(member.version)),
		cell('Memory', known(member.memoryBytes, size), memoryLimitBytes > 0 && ` of ${size(memoryLimitBytes)}`),
		cell('Free disk', known(member.diskFreeBytes, size)),
		cell('Address', member.clientURLs?.join(' ')));
}

function drawMembers() {
	const {verdict, healthy, up, total, members = [], problems = []} = status ?? {};
	redraw(byId('count'), verdict ? `${up} of ${total}` : 'unknown');
	byId('health').className = healthy ? '' : 'error';
	redraw(byId('verdict'), verdict ?? 'The state of the members is unknown.');
	redraw(byId('member-rows'), ...members.map(row));
	redraw(byId('problems'), ...problems.map(({message, remedy}) => el('p', el('span.error', message), el('br'), el('span', remedy))));
}
