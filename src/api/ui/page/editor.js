/* The editor of a value. It never overwrites a change that the user has not seen. */
import {WAITING, address, ask, el, isSame, json, markLineEnd, readValue} from './base.js';
import {jsonWarning} from './json_text.js';
import {pullersSection} from './rollout.js';
import {find, readFacts, receive, secondsLeft} from './tree.js';

/* A text area turns every line end into LF. That can be undone only if all were CRLF. */
const hasOnlyCrlf = value => value.includes('\r\n') && !/\r(?!\n)|(?<!\r)\n/.test(value);
export const isEditable = value => !value.includes('\ufffd') && (!value.includes('\r') || hasOnlyCrlf(value));

/* Puts line numbers beside the text area. A wrapped line would shift the lines below it from their numbers, so only a single line wraps. */
function withLineNumbers(text) {
	const numbers = el('div.numbers', {ariaHidden: true});
	let drawn = 0;
	const draw = () => {
		const lines = text.value.split('\n').length;
		if (lines !== drawn) numbers.textContent = Array.from({length: lines}, (_, i) => i + 1).join('\n');
		drawn = lines;
		text.classList.toggle('lines', lines > 1);
	};
	text.oninput = draw;
	text.onscroll = () => { numbers.scrollTop = text.scrollTop; };
	draw();
	return el('div.numbered', numbers, text);
}

/* SEEN is the value as it was shown. Without it, KEY is the directory for a new key. CLOSE gets the key if it was saved. */
export function newEditor(key, seen, close) {
	const isNew = !seen, {expires} = find(key) ?? {}, lineEnd = hasOnlyCrlf(seen?.value ?? '') ? '\r\n' : '\n';
	const name = el('input.name', {value: key, ariaLabel: 'Key', spellcheck: false, oninput: () => { seen = null; }});
	const text = el('textarea', {value: seen?.value ?? '', ariaLabel: 'Value', spellcheck: false});
	const ttl = el('input', {type: 'number', min: 1, placeholder: 'never', oninput: () => { hasNewTtl = true; }});
	const notice = el('p.ttl', {role: 'alert'}), theirs = el('pre');
	const saveButton = el('button.main', {title: 'Ctrl+Enter', onclick: save}, 'Save');
	const element = el('div.editor', el('h1', isNew ? 'New key' : key), isNew ? name : pullersSection(key, true),
		isNew && el('p.hint', 'A name that ends with / creates a directory.'), notice,
		el('div.sides', el('h2', 'On the server'), theirs, el('h2', 'Yours'), withLineNumbers(text)),
		el('div.line', saveButton, el('button', {title: 'Esc', onclick: cancel}, 'Cancel'), el('label', 'Expires in', ttl, 's')));
	const editor = {element, field: isNew ? name : text, hasChanged: false};
	let hasNewTtl = false;
	if (text.value.includes('\n')) text.setSelectionRange(0, 0); // a file opens at its top
	if (!isNew && expires) ttl.value = secondsLeft({expires});
	element.oninput = () => { editor.hasChanged = true; };
	element.onkeydown = event => {
		if (event.key !== 'Escape' && !(event.key === 'Enter' && (event.ctrlKey || event.metaKey))) return;
		event.preventDefault(); // the key would also answer the dialog that opens
		if (event.key === 'Enter') save();
		else cancel();
	};

	async function cancel() {
		if (!editor.hasChanged || await ask('Discard your changes?', el('button.danger', 'Discard'), () => {})) close();
	}

	async function save() {
		if (saveButton.disabled) return;
		if (isNew) key = name.value.replace(/^\/*/, '/');
		const warning = seen && jsonWarning(seen.value, text.value);
		if (warning && !await ask(warning, el('button.danger', 'Save anyway'), () => {})) return;
		saveButton.disabled = text.readOnly = true;
		notice.textContent = WAITING;
		try {
			await (key.endsWith('/') ? makeDirectory() : writeValue());
		} catch (error) {
			notice.textContent = error.isUncertain ? error.message : `Not saved. ${error.message}`;
		}
		saveButton.disabled = text.readOnly = false;
	}

	async function put(fields) {
		const body = new URLSearchParams(fields);
		if (ttl.value) body.set('ttl', ttl.value); // without it, the key would become permanent
		const event = await json(address(key), {method: 'PUT', body});
		receive(event);
		close(event.node.key);
	}

	async function makeDirectory() {
		if (text.value) throw new Error('A directory has no value. Add a name after the slash.');
		await put({dir: true, prevExist: false});
	}

	async function writeValue() {
		const now = await readValue(key), facts = await readFacts(key);
		if (!isSame(now, seen)) return compare(now);
		if (!hasNewTtl && facts) ttl.value = facts.ttl ?? '';
		try {
			await put({value: text.value.replaceAll('\n', lineEnd), ...now ? {prevIndex: now.index} : {prevExist: false}});
		} catch (error) {
			if (error.status !== 412) throw error;
			await writeValue(); // somebody was faster
		}
	}

	function compare(now) {
		const [done, effect] = now ? ['changed', 'replaces the value on the server'] : ['deleted', 'creates it again'];
		notice.textContent = `${seen ? `Somebody ${done} this key while you were editing` : 'This key already exists'}. Saving now ${effect}.`;
		theirs.replaceChildren(...markLineEnd(now?.value ?? ''));
		element.classList.toggle('conflict', now);
		seen = now;
	}

	return editor;
}
