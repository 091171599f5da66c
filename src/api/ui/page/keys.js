/* The keys: a tree of all, and a panel with one or its editor. */
import {address, ask, byId, el, json, pause, readValue, request} from './base.js';
import {find, listRows, parentOf, readDirectory, readExpiry, readFacts, receive, search, secondsLeft, top, withSlash} from './tree.js';

export const NEW = 'new'; // in place of a key
const ROW_HEIGHT = 28;
const tree = byId('tree'), box = byId('rows'), panel = byId('panel'), filter = byId('filter');

let key = ''; // what is shown
let rows = [];
let frame = 0;
let drawnAt = 0;
let drawn = ''; // in the panel
const editors = new Map(); // by key: unsaved text stays

export async function showKey(newKey) {
	const near = find(key) ?? top;
	if (newKey !== key && !editors.get(key)?.hasChanged) editors.delete(key);
	key = newKey;
	if (key === NEW && !editors.has(NEW)) edit((near.isDir ? withSlash(near) : near.key).replace(/[^/]*$/, ''));
	drawTree();
	const y = chosenIndex() * ROW_HEIGHT;
	if (y >= 0) tree.scrollTop = Math.min(Math.max(tree.scrollTop, y + 2 * ROW_HEIGHT - tree.clientHeight), y);
	await drawPanel();
}

/* Once a frame, however many events come. */
export function draw() {
	frame ||= requestAnimationFrame(() => {
		drawTree();
		drawPanel();
	});
}

/* A key whose time is over is read again: it may have been refreshed. */
export function countDown() {
	for (const node of new Set([find(key), ...[...box.children].map(row => row.node)])) {
		if (node?.expires && !secondsLeft(node) && !node.removed) readExpiry(node).catch(() => {});
	}
	panel.querySelector('.hint .ttl')?.replaceWith(expiry(find(key)));
	draw();
}

export const press = kind => panel.querySelector(`button.${kind}`)?.click();

const chosenIndex = () => rows.findIndex(row => row.node?.key === key);

export const chosenNode = () => rows[chosenIndex()]?.node;
const rowsInSight = () => Math.floor(tree.clientHeight / ROW_HEIGHT);

/* So many rows and pages below the chosen one, or the last. "Show more" reads on. */
export function nodeBelow(count, pages = 0) {
	const i = Math.min(Math.max(chosenIndex() + count + pages * rowsInSight(), 0), rows.length - 1), {rest} = rows[i] ?? {};
	if (rest) readOn(rest);
	return rows[rest ? i - 1 : i]?.node;
}

/* A key to go to leaves all rows. */
const wantedName = () => (filter.value[0] === '/' ? '' : filter.value.toLowerCase());

/* Only the rows in sight are in the document. */
function drawTree() {
	frame = 0;
	rows = listRows(wantedName());
	const first = Math.max(Math.floor(tree.scrollTop / ROW_HEIGHT) - 5, 0);
	const inSight = rows.slice(first, first + rowsInSight() + 11);
	box.style.height = `${rows.length * ROW_HEIGHT}px`;
	box.style.paddingTop = `${first * ROW_HEIGHT}px`;
	place(inSight.map(row => {
		const e = row.node ? drawNode(row) : row.rest.more ??= el('button.row', {onclick: () => readOn(row.rest)}, 'Show more');
		e.style.paddingLeft = `min(${row.level * 16 - 8}px, 50%)`;
		return e;
	}));
	tree.setAttribute('aria-activedescendant', encodeURI(key));
	if (inSight.some(({node}) => node?.removed)) setTimeout(draw, 600);
	drawnAt = performance.now();
}

/* What stays is not touched: somebody may be pressing it. */
function place(elements) {
	for (const old of [...box.children]) elements.includes(old) || old.remove();
	elements.forEach((e, i) => box.children[i] === e || box.insertBefore(e, box.children[i]));
}

function drawNode({node, level, isOpen, position, siblings}) {
	node.row ??= el('div', {role: 'treeitem', id: encodeURI(node.key)}, el('i'), el('span.name'), el('span.preview'), el('span.ttl'));
	const {row, name, value = '', isDir} = node, [, label, preview, ttl] = row.children;
	Object.assign(row, {node, ariaLevel: level, ariaPosInSet: position, ariaSetSize: siblings.size,
		ariaSelected: node.key === key, ariaExpanded: isDir ? isOpen : null,
		className: `row ${isDir ? 'dir' : ''} ${name[0] === '_' ? 'secret' : ''} ${node.removed ? 'removed' : ''}`});
	label.textContent = isDir ? `${name}/` : name;
	preview.textContent = value.slice(0, 200).replace(/\s+/g, ' ');
	ttl.textContent = node.expires ? `${secondsLeft(node)} s` : '';
	if (node.changed > drawnAt) row.animate({backgroundColor: 'var(--fresh)', offset: 0}, 1500);
	return row;
}

const readOn = dir => readDirectory(dir, true).then(draw);

tree.onscroll = draw;
new ResizeObserver(draw).observe(tree);

filter.oninput = async () => {
	const name = wantedName();
	draw();
	await pause(300);
	if (name !== wantedName()) return;
	const hasMore = name && !await search(name);
	tree.classList.toggle('more', hasMore && name === wantedName());
	draw();
};

/* Only if something has changed. */
async function drawPanel() {
	const node = find(key), editor = editors.get(key);
	const state = editor ? `editing ${key}` : [key, node?.modified, node?.removed, top.children?.size === 0].join();
	if (state === drawn || !top.children) return;
	drawn = state;
	const content = editor?.element ?? await describe(node);
	if (state !== drawn) return;
	panel.replaceChildren(el('a.back', {href: `#${encodeURI(parentOf(key))}`}, '‹ Keys'), content);
	editor?.field.focus();
}

async function describe(node) {
	if (top.children.size === 0) {
		return el('div', el('h1', 'No keys yet'), el('p.hint', 'Press n to make the first one, or type:'),
			el('pre', `curl ${new URL('../v2/keys/hello', location)} -X PUT -d value=world`));
	}
	if (node === top) return el('p.hint', 'Choose a key to see its value. ↑ and ↓ move, → and ← open and close.');
	if (!node || node.removed) return el('div', el('h1', key), el('p.hint', 'There is no such key any more.'));
	if (!node.isDir) return describeValue(node);
	const size = count((await readFacts(node.key))?.count, 'key');
	return el('div', el('h1', `${node.key}/`), el('p.hint', size, expiry(node)), deleteButton(node));
}

const count = (n, what) => `${n?.toLocaleString('en')} ${what}${n === 1 ? '' : 's'}`;
const expiry = node => (node?.expires ? el('span.ttl', ` · expires in ${secondsLeft(node)} s`) : '');

async function describeValue(node) {
	const seen = node.value === undefined ? await readValue(node.key) ?? {value: ''}
		: {value: node.value, whole: true, index: node.modified, size: new Blob([node.value]).size};
	const {value, whole, index, size = 0} = seen;
	const isText = whole && !/[\r\ufffd]/.test(value); // a text area would change \r
	return el('div', el('h1', node.key),
		el('p.hint', `created ${node.created} · modified ${index} · ${count(size, 'byte')}`, expiry(node)),
		el('pre', {tabIndex: 0}, whole ? indentJson(value) : value),
		el('p.hint', !whole ? 'This is only the beginning.' : !isText && 'This is not plain text. Editing would damage it.'),
		el('div.line', isText && el('button.main.edit', {onclick: () => edit(node.key, seen)}, 'Edit'),
			isText ? el('button', {onclick: event => copy(value, event.target)}, 'Copy')
				: el('button', {onclick: () => download(node)}, 'Download'), deleteButton(node, seen)));
}

/* JSON with one item a line. Parsing alone would round large numbers. */
function indentJson(text) {
	const keepNumber = (name, value, {source}) => (typeof value === 'number' ? JSON.rawJSON(source) : value);
	try {
		const indented = JSON.stringify(JSON.parse(text, keepNumber), null, 2);
		return indented.length < 20 * text.length ? indented : text; // brackets within brackets
	} catch {
		return text;
	}
}

/* navigator.clipboard does not exist over plain http. */
function copy(text, button) {
	const area = el('textarea', {value: text});
	panel.append(area);
	area.select();
	document.execCommand('copy');
	area.remove();
	button.textContent = 'Copied';
}

/* A plain link would not say who is asking. */
async function download(node) {
	const response = await request(`${address(node.key)}?raw`);
	el('a', {href: URL.createObjectURL(await response.blob()), download: node.name}).click();
}

/* SEEN: KEY as it was shown. Without it, KEY is the directory for a new one. */
function edit(key, seen) {
	const id = seen ? key : NEW;
	editors.set(id, newEditor(key, seen, (saved = key) => {
		editors.delete(id);
		if (seen) drawPanel();
		else location.hash = encodeURI(saved);
	}));
	drawPanel();
}

const deleteButton = (node, seen) => el('button.danger', {onclick: () => deleteNode(node, seen)}, 'Delete');

/* A refresh changes only the index. Of a long value, only the beginning is known. */
const isSame = (now, seen) => now?.value === seen?.value && (now?.whole !== false || now.index === seen.index);

async function deleteNode(node, seen) {
	const keys = node.isDir && (await readFacts(node.key))?.count, name = keys && el('input');
	const text = keys ? `This deletes ${count(keys, 'key')}. Type ${node.name} to confirm.` : `Delete ${node.key}?`;
	await ask(text, el('button.danger', 'Delete'), async () => {
		if (keys && name.value !== node.name) throw new Error(`This is not ${node.name}.`);
		const now = seen && await readValue(node.key);
		if (!isSame(now, seen)) throw new Error('Somebody has changed this key. Look at it again first.');
		const condition = now ? `prevIndex=${now.index}` : 'recursive=true';
		receive(await json(`${address(node.key)}?${condition}`, {method: 'DELETE'}));
		drawPanel();
	}, name);
}

/* Overwrites nothing unseen. CLOSE gets the key if it was saved. */
function newEditor(key, seen, close) {
	const isNew = !seen, {expires} = find(key) ?? {};
	const name = el('input.name', {value: key, ariaLabel: 'Key', spellcheck: false, oninput: () => { seen = null; }});
	const text = el('textarea', {value: seen?.value ?? '', ariaLabel: 'Value', spellcheck: false});
	const ttl = el('input', {type: 'number', min: 1, placeholder: 'never', oninput: () => { hasNewTtl = true; }});
	const notice = el('p.ttl', {role: 'alert'}), theirs = el('pre');
	const element = el('div', el('h1', isNew ? 'New key' : key), isNew && name, notice,
		el('div.sides', el('h2', 'On the server'), theirs, el('h2', 'Yours'), text),
		el('div.line', el('button.main', {title: 'Ctrl+Enter', onclick: save}, 'Save'),
			el('button', {title: 'Esc', onclick: cancel}, 'Cancel'), el('label', 'Expires in', ttl, 's')));
	const editor = {element, field: isNew ? name : text, hasChanged: false};
	let hasNewTtl = false;
	if (!isNew && expires) ttl.value = secondsLeft({expires});
	element.oninput = () => { editor.hasChanged = true; };
	element.onkeydown = event => {
		if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) save();
		if (event.key !== 'Escape') return;
		event.preventDefault(); // it would close the dialog, too
		cancel();
	};
	return editor;

	async function cancel() {
		if (!editor.hasChanged || await ask('Discard your changes?', el('button.danger', 'Discard'), () => {})) close();
	}

	async function save() {
		if (isNew) key = name.value.replace(/^\/*/, '/');
		try {
			const now = await readValue(key), facts = await readFacts(key);
			if (!isSame(now, seen)) return compare(now);
			if (!hasNewTtl && facts) ttl.value = facts.ttl ?? '';
			const body = new URLSearchParams({value: text.value});
			if (ttl.value) body.set('ttl', ttl.value); // without it, the key would become permanent
			const event = await json(`${address(key)}?${now ? `prevIndex=${now.index}` : 'prevExist=false'}`, {method: 'PUT', body});
			receive(event);
			close(event.node.key);
		} catch (error) {
			if (error.status === 412) return save(); // somebody was faster
			notice.textContent = `Not saved. ${error.message}`;
		}
	}

	function compare(now) {
		const [done, effect] = now ? ['changed', 'replaces what is on the left'] : ['deleted', 'creates it again'];
		notice.textContent = `${seen ? `Somebody ${done} this key while you were editing` : 'There is such a key'}. Saving now ${effect}.`;
		theirs.textContent = now?.value;
		element.classList.toggle('conflict', now);
		seen = now;
	}
}
