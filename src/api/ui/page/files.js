/* Values as files: download and upload. */
import {address, ask, el, isSame, readText, readValue, request, size} from './base.js';
import {jsonWarning} from './json_text.js';
import {mayWrite, mayWriteInside} from './rights.js';
import {readFacts} from './tree.js';

const FILE_BYTES_MAX = 10 << 20;

/* A plain link would not send the password. */
async function download(node) {
	const response = await request(`${address(node.key)}?raw`);
	if (!response.ok) await readText(response);
	const href = URL.createObjectURL(new Blob([await response.blob()], {type: 'application/octet-stream'})); // text would get .txt
	el('a', {href, download: node.name}).click();
	URL.revokeObjectURL(href);
}

export function downloadButton(node) {
	const retry = error => ask(`Not downloaded. ${error.message}`, el('button.main', 'Try again'), () => download(node));
	return el('button.download', {onclick: () => download(node).catch(retry)}, 'Download');
}

async function put(key, file, seen) {
	if (file.size > FILE_BYTES_MAX) throw new Error(`A value can have ${size(FILE_BYTES_MAX)} at most.`);
	const now = await readValue(key), {ttl} = await readFacts(key) ?? {};
	if (!isSame(now, seen)) throw new Error(seen ? 'Somebody has changed this key. Look at it again first.' : 'This key already exists.');
	const query = new URLSearchParams({...now ? {prevIndex: now.index} : {prevExist: false}, ...ttl && {ttl}});
	/* With this type, a member that does not know raw refuses, instead of storing nothing. */
	await readText(await request(`${address(key)}?raw&${query}`, {method: 'PUT', body: file, headers: {'Content-Type': '/'}}));
	location.hash = encodeURI(key);
}

async function upload(key, file, seen) {
	const what = `${file.name} (${size(file.size)})`, button = el('button.main', 'Upload');
	if (!seen) {
		const name = el('input', {value: key + file.name, ariaLabel: 'Key'});
		return ask(`Store ${what} as:`, button, () => put(name.value.replace(/^\/*/, '/'), file), name);
	}
	const warning = file.size <= FILE_BYTES_MAX && jsonWarning(seen.value, await file.text());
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
