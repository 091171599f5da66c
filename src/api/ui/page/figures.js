/* Plots of the last 5 minutes. */
import {byId, request} from './base.js';

const SHOWN_S = 300;
const OVER_S = 10; // each value is computed over this
const GAP_S = 5; // a line ends if nothing comes for so long

const samples = []; // time, figures, values of the plots

export async function sample() {
	const text = await (await request('/metrics')).text(), time = performance.now() / 1000;
	const figures = Object.fromEntries(text.match(/^[^#].+/gm).map(line => line.split(/ (?=\S+$)/)));
	const before = samples.findLast(old => time - old.time >= OVER_S - 1) ?? samples[0];
	samples.push({time, figures, ...before && valuesOf(figures, before.figures, time - before.time)});
	while (time - samples[0].time > SHOWN_S) samples.shift();
}

function valuesOf(figures, before, seconds) {
	const sums = {}; // how much was added, by name and upper limit
	for (const name in figures) {
		const label = name.replace(/{.*?(\ble=.*)?}/, '$1');
		sums[label] = (sums[label] ?? 0) + (figures[name] - (before[name] ?? 0));
	}
	return {
		requests: Math.max(sums.etcd_http_received_total / seconds, 0), // the server may have restarted
		median: quantile(0.5, sums, 'http_successful'),
		slow: quantile(0.99, sums, 'http_successful'),
		fsync: quantile(0.99, sums, 'disk_wal_fsync'),
	};
}

/* In seconds; undefined if nothing happened. */
function quantile(share, sums, what) {
	const histogram = `etcd_${what}_duration_seconds`, wanted = share * sums[`${histogram}_count`];
	let from = 0, below = 0;
	for (const name of Object.keys(sums).filter(name => wanted > 0 && name.startsWith(`${histogram}_bucket`))) {
		const limit = parseFloat(name.split('"')[1]), n = sums[name];
		if (n >= wanted) return from + ((limit || from) - from) * (wanted - below) / (n - below);
		[from, below] = [limit, n];
	}
}

const inMs = s => (s < 0.001 ? `${Math.round(s * 1e6)} µs` : `${Number((s * 1000).toPrecision(2))} ms`);
const aSecond = n => (n < 10 ? n.toFixed(1) : Math.round(n).toLocaleString('en'));

for (const plot of byId('metrics').querySelectorAll('section')) plot.append(byId('plot').content.cloneNode(true));

export function drawPlots() {
	for (const plot of byId('metrics').querySelectorAll('section')) {
		const values = [...plot.querySelectorAll('[id]')], paths = plot.querySelectorAll('path');
		const highest = Math.max(0, ...samples.flatMap(s => values.map(({id}) => s[id] ?? 0)));
		const format = values[0].id === 'requests' ? aSecond : inMs;
		for (const [i, {id}] of values.entries()) {
			const now = samples.at(-1)?.[id];
			values[i].textContent = now === undefined ? '–' : format(now);
			paths[i].setAttribute('d', pathOf(id, highest));
		}
		plot.querySelector('.highest').textContent = highest ? `highest ${format(highest)}` : '';
	}
}

function pathOf(line, highest) {
	return samples.filter(s => s[line] !== undefined).map((s, i, all) => {
		const pen = s.time - all[i - 1]?.time < GAP_S ? 'L' : 'M';
		return `${pen}${SHOWN_S - samples.at(-1).time + s.time} ${98 - 94 * s[line] / (highest || 1)}`;
	}).join('');
}
