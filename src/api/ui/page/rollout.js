/* Machines in the panel of a key: those that pull it, or those whose reports it holds. */
import {count, el, refreshedSection} from './base.js';
import {directory, mayHaveReports, stateOf, tally} from './machines.js';
import {inputsOf, notesOf, parseReport, readMachines} from './reports.js';
import {isWithin, readDirectory} from './tree.js';

const REPORTS_SHOWN = 100;
const PULLERS_SHOWN = 5;

const rowsOf = machines => machines.map(machine =>
	({name: machine.name, index: machine.report?.index ?? 0, state: machine.state, reason: machine.reason, notes: notesOf(machine)}));

const drawTable = (rows, most, from) => [
	el('table', el('tr', el('th', 'Machine'), el('th', 'Index'), el('th', 'State')),
		...rows.slice(0, most).map(row => el('tr', {identity: row.name}, el('td', row.name), el('td', String(row.index)),
			el('td', stateOf(row, row.reason && `: ${row.reason}`), ...row.notes.map(note => el('span.hint', ` (${note})`)))))),
	el('p', el('a', {href: `#machines${encodeURI(from)}`}, rows.length > most ? `${rows.length - most} more in Machines` : 'Show in Machines'))];

async function holdsReports(dir) {
	if (!dir.children) await readDirectory(dir);
	return [...dir.children.values()].some(node => parseReport(node.value) || (node.isDir && dir.key === directory));
}

/* Empty unless DIR has a report. */
export const rolloutSection = dir => refreshedSection(dir, async () => {
	const machines = await holdsReports(dir) && await readMachines(dir.key) || [];
	return rowsOf(machines.some(machine => machine.report) ? machines : []);
}, rows => rows.length > 0 && [el('h2', `Rollout: ${rows.filter(row => row.state === 'current').length} of ${rows.length} current`),
	...drawTable(rows, REPORTS_SHOWN, dir.key)]);

let lastPullers = {};

/* The machines that pull one of KEYS, or a part of one. */
async function readPullersOf(keys) {
	const isTouched = input => keys.some(key => isWithin(key, input.key) || isWithin(input.key, key));
	return rowsOf(mayHaveReports() && await readMachines(directory, {wanted: report => report && inputsOf(report).some(isTouched)}) || []);
}

async function readPullers(key) {
	const rows = await readPullersOf([key]);
	lastPullers = {key, rows};
	return rows;
}

/* Empty unless a machine pulls KEY. IS_BRIEF leaves out the table. */
export const pullersSection = (key, isBrief) => refreshedSection('pullers', () => readPullers(key),
	rows => rows.length > 0 && [el('h2', `Pulled by ${count(rows.length, 'machine')}: `, ...tally(rows)),
		...isBrief ? [] : drawTable(rows, PULLERS_SHOWN, directory)]);

function namePullers(rows) {
	const names = rows.slice(0, PULLERS_SHOWN).map(row => row.name).join(', ');
	const rest = rows.length > PULLERS_SHOWN ? ` and ${rows.length - PULLERS_SHOWN} more` : '';
	return rows.length > 0 ? `This is pulled by ${count(rows.length, 'machine')}: ${names}${rest}.` : '';
}

/* For a dialog that takes KEY away. The panel has usually read the machines, so the text is there before the user can confirm. */
export function pullersWarning(key) {
	const warning = el('p.ttl', {role: 'status'});
	const draw = rows => { warning.textContent = namePullers(rows); };
	if (lastPullers.key === key) draw(lastPullers.rows);
	else readPullers(key).then(draw, () => {}); // as in the panel, reports that cannot be read are left out
	return warning;
}

/* The same for a dialog that changes KEYS. */
export const readPullersWarning = async keys => el('p.ttl', namePullers(await readPullersOf(keys).catch(() => [])));
