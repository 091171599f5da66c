/* Values as files: download and upload. */
import {address, ask, brokenOff, el, isSame, readText, readValue, request, size, withRetry} from './base.js';
import {jsonWarning} from './json_text.js';
import {mayWrite, mayWriteInside} from './rights.js';
import {readFacts} from './tree.js';

const FILE_BYTES_MAX = 10 << 20;

/* A plain link would not send the password. */
async function download(node) {
	const response = await request(`${address(node.key)}?raw`);
	if (!response.ok) await readText(response);
	const content = await response.blob().catch(brokenOff(response));
	const href = URL.createObjectURL(new Blob([content], {type: 'application/octet-stream'})); // text would get .txt
	el('a', {href, download: node.name}).click();
	URL.revokeObjectURL(href);
}

export const downloadButton = node => el('button.download', {onclick: () => withRetry('Not downloaded.', () => download(node))}, 'Download');

/* The browser refuses a file that has changed since it was chosen, and fetch() would blame the server. */
const contentOf = file => file.arrayBuffer().catch(() => {
	throw new Error(`${file.name} cannot be read. If it has changed, cancel and choose it again.`);
});

async function put(key, file, seen) {
	if (file.size > FILE_BYTES_MAX) throw new Error(`A value can have ${size(FILE_BYTES_MAX)} at most.`);
	const now = await readValue(key), {ttl} = await readFacts(key) ?? {};
	if (!isSame(now, seen)) throw new Error(seen ? 'Somebody has changed this key. Look at it again first.' : 'This key already exists.');
	const query = new URLSearchParams({...now ? {prevIndex: now.index} : {prevExist: false}, ...ttl && {ttl}});
	/* With this type, a member that does not know raw refuses, instead of storing nothing. */
	await readText(await request(`${address(key)}?raw&${query}`, {method: 'PUT', body: await contentOf(file), headers: {'Content-Type': '/'}}));
	location.hash = encodeURI(key);
}

async function upload(key, file, seen) {
	const what = `${file.name} (${size(file.size)})`, button = el('button.main', 'Upload');
	if (!seen) {
		const name = el('input', {value: key + file.name, ariaLabel: 'Key'});
		return ask(`Store ${what} as:`, button, () => put(name.value.replace(/^\/*/, '/'), file), name);
	}
	const warning = file.size <= FILE_BYTES_MAX && await file.text().then(text => jsonWarning(seen.value, text), () => ''); // put() tells of a failure
	return ask(`Replace ${key} with ${what}?`, button, () => put(key, file, seen), el('p.ttl', warning));
}

/* SEEN is the value that the file replaces. Without it, KEY is a directory and ends with a slash. */
export function uploadButton(key, seen) {
	if (!(seen ? mayWrite : mayWriteInside)(key)) return false;
	const chooser = el('input', {type: 'file', hidden: true});
	chooser.onchange = () => {
		const [file] = chooser.files;
		chooser.value = ''; // so that the same file can be chosen again
		if (file) upload(key, file, seen);
	};
	return el('span', chooser, el('button', {onclick: () => chooser.click()}, 'Upload'));
}
