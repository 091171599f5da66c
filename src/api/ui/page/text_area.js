/* The editor's text area: line numbers, the Tab key, and changes that can be undone. */
import {el} from './base.js';

/* Chromium makes an undoable insertion line by line, which takes seconds for 500 lines. */
const UNDOABLE_LINES_MAX = 100;

/* Puts line numbers beside the text area. A wrapped line would shift the lines below it from their numbers, so only a single line wraps. */
export function withLineNumbers(text) {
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

/* YAML forbids tabs, so only a file that has some gets more. */
const indentOf = value => (value.includes('\t') ? '\t' : /^ {2,4}/m.exec(value)?.[0] ?? '  ');

/* Unlike an assignment, this can be undone with Ctrl+Z. */
const insert = part => document.execCommand('insertText', false, part);

function replaceSelection(text, part) {
	if (part.split('\n').length <= UNDOABLE_LINES_MAX) {
		insert(part);
	} else {
		text.setRangeText(part);
		text.dispatchEvent(new Event('input', {bubbles: true}));
	}
}

/* Replaces all, and shows the top. */
export function replaceText(text, value) {
	text.focus();
	text.select();
	replaceSelection(text, value);
	text.setSelectionRange(0, 0);
	text.scrollTo(0, 0);
}

function indentSelection(text) {
	const {value, selectionStart, selectionEnd} = text;
	const start = value.slice(0, selectionStart).lastIndexOf('\n') + 1;
	const indented = value.slice(start, selectionEnd).replace(/^(?=.)/gm, indentOf(value));
	text.selectionStart = start;
	replaceSelection(text, indented);
	text.setSelectionRange(start, start + indented.length);
}

/* In several lines, Tab indents, and Shift+Tab goes to the field NEXT. */
export function handleTab(text, next) {
	text.onkeydown = event => {
		if (event.key !== 'Tab' || !text.value.includes('\n')) return;
		event.preventDefault();
		if (event.shiftKey) next.focus();
		else if (text.selectionStart === text.selectionEnd) insert(indentOf(text.value));
		else if (!text.readOnly) indentSelection(text);
	};
	/* From NEXT, the browser must go on to what is above the text, or it would circle. */
	next.onkeydown = ({key, shiftKey}) => {
		if (key === 'Tab' && shiftKey && text.value.includes('\n')) text.focus();
	};
}
