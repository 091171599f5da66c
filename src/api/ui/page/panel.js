/* What the panel beside the tree shows of a key. */
import {address, ask, count, el, isLineWithEnd, isSame, json, markLineEnd, readValue, session, signIn, withRetry} from './base.js';
import {isEditable} from './editor.js';
import {downloadButton, uploadButton} from './files.js';
import {historySection} from './history.js';
import {indentJson} from './json_text.js';
import {mayWrite, mayWriteInside, readable, rights, roots} from './rights.js';
import {pullersSection, rolloutSection} from './rollout.js';
import {parentOf, readFacts, receive, timeLeft, top, withSlash} from './tree.js';
import {valuesSection} from './values.js';

const SHORTCUTS = '↑ and ↓ move, → and ← open and close, / filters, and 1 to 4 change the screen.';
const WRITE_SHORTCUTS = ' Enter edits, Delete deletes, and n creates a key.';

export const expiry = node => (node?.expires ? el('span.ttl', ` · expires in ${timeLeft(node)}`) : '');

/* navigator.clipboard does not exist over plain http. */
function copy(text, button) {
	document.addEventListener('copy', event => {
		event.clipboardData.setData('text/plain', text);
		event.preventDefault();
		button.textContent = 'Copied';
	}, {once: true});
	document.execCommand('copy');
}

async function deleteNode(node, seen) {
	const keys = node.isDir && (await readFacts(node.key))?.count, name = keys && el('input');
	const text = keys ? `This deletes ${count(keys, 'key')}. Type ${node.name} to confirm.` : `Delete ${node.key}?`;
	await ask(text, el('button.danger', 'Delete'), async () => {
		if (keys && name.value !== node.name) throw new Error(`This is not ${node.name}.`);
		const now = seen && await readValue(node.key);
		if (!isSame(now, seen)) throw new Error('Somebody has changed this key. Look at it again first.');
		receive(await json(`${address(node.isDir ? withSlash(node) : node.key)}?${now ? `prevIndex=${now.index}` : 'recursive=true'}`, {method: 'DELETE'}));
	}, name);
}

const deleteButton = (node, seen) => (node.isDir ? mayWriteInside : mayWrite)(node.key) &&
	el('button.danger', {onclick: () => withRetry('Not deleted.', () => deleteNode(node, seen))}, 'Delete');

async function describeValue(node, edit) {
	const seen = node.value === undefined ? await readValue(node.key) ?? {value: ''}
		: {value: node.value, whole: true, index: node.modified, size: new Blob([node.value]).size};
	const {value, whole, index, size = 0} = seen, isText = whole && isEditable(value);
	return [el('h1', node.key),
		el('p.hint', `created at index ${node.created} · modified at index ${index} · ${count(size, 'byte')}`, expiry(node)),
		el('pre.value', {tabIndex: 0}, ...whole ? markLineEnd(indentJson(value), isLineWithEnd(value)) : [value]),
		el('p.hint', !whole ? 'Only the beginning is shown. Download the value to see all of it.' : !isText && 'This is binary or has mixed line ends. Editing would damage it.'),
		el('div.line', isText && mayWrite(node.key) && el('button.main.edit', {onclick: () => edit(node.key, seen)}, 'Edit'),
			isText && el('button', {onclick: event => copy(value, event.target)}, 'Copy'),
			downloadButton(node), uploadButton(node.key, seen), deleteButton(node, seen)), pullersSection(node.key)];
}

async function describeNode(key, node, edit) {
	if (top.children.size === 0 && readable('/')) {
		if (!mayWriteInside('/')) return [el('h1', 'No keys yet')];
		return [el('h1', 'No keys yet'), el('p.hint', 'Choose New to create the first one, or run:'),
			el('pre', `curl ${new URL('../v2/keys/hello', location)} -X PUT -d value=world`), uploadButton('/')];
	}
	if (node === top) {
		return [el('p.hint', 'Choose a key to see its value. ', el('span.shortcuts', SHORTCUTS, rights.write.length > 0 && WRITE_SHORTCUTS)), uploadButton('/')];
	}
	if (!node || node.removed) return [el('h1', key), el('p.hint', 'There is no such key any more.')];
	if (!node.isDir) return describeValue(node, edit);
	return [el('h1', withSlash(node)), el('p.hint', count((await readFacts(key))?.count ?? 0, 'key'), expiry(node)),
		el('div.line', uploadButton(withSlash(node)), deleteButton(node)), pullersSection(key), rolloutSection(node), valuesSection(node)];
}

/* NODE is missing if there is no such key. EDIT(key, seen) opens the editor. */
export async function describe(key, node, edit) {
	if (readable(key)) return el('div', ...await describeNode(key, node, edit), historySection(key, node?.isDir ? key : parentOf(key)));
	const allowed = roots().map(root => root.key).join(', ');
	return el('div', el('p', `${session.user || 'Guests'} may not read ${key}.`, allowed && ` Allowed: ${allowed}`),
		el('button.main', {onclick: () => signIn('is logged in.')}, 'Log in'));
}
