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
		...rows.slice(0, most).map(row => el('tr', el('td', row.name), el('td', String(row.index)),
			el('td', stateOf(row, row.reason && `: ${row.reason}`), ...row.notes.map(note => el('span.hint', ` (${note})`)))))),
	el('p', el('a', {href: `#machines${encodeURI(from)}`}, rows.length > most ? `${rows.length - most} more in Machines` : 'Show in Machines'))];

async function holdsReports(dir) {
	if (!dir.children) await readDirectory(dir);
	return [...dir.children.values()].some(node => parseReport(node.value) || (node.isDir && dir.key === directory));
}

/* Empty unless DIR has a report. */
export const rolloutSection = dir => refreshedSection(async () => {
	const machines = await holdsReports(dir) && await readMachines(dir.key) || [];
	return rowsOf(machines.some(machine => machine.report) ? machines : []);
}, rows => rows.length > 0 && [el('h2', `Rollout: ${rows.filter(row => row.state === 'current').length} of ${rows.length} current`),
	...drawTable(rows, REPORTS_SHOWN, dir.key)]);

/* Empty unless a machine pulls KEY, or a part of it. IS_BRIEF leaves out the table. */
export const pullersSection = (key, isBrief) => refreshedSection(async () => {
	const pulls = report => report && inputsOf(report).some(input => isWithin(key, input.key) || isWithin(input.key, key));
	return rowsOf(mayHaveReports() && await readMachines(directory, pulls) || []);
}, rows => rows.length > 0 && [el('h2', `Pulled by ${count(rows.length, 'machine')}: `, ...tally(rows)),
	...isBrief ? [] : drawTable(rows, PULLERS_SHOWN, directory)]);
