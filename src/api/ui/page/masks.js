/* The page may be on a shared screen, so it shows only the value of the key that the user has opened. A switch shows the others.
 * The style sheet puts dots in place of a masked value, so the switch needs nothing to be drawn again. */
import {el} from './base.js';

const {classList} = document.body;
const areHidden = () => classList.contains('no-values');
const switchText = () => (areHidden() ? 'Show values' : 'Hide values');

/* Wraps the CONTENT that shows a value. IS_OWN says that it belongs to the opened key. */
export const masked = (content, isOwn) => el(isOwn ? 'span.own' : 'span.masked', el('span', ...content));

export function hideValues(hides) {
	classList.toggle('no-values', hides);
	for (const button of document.querySelectorAll('.values-switch')) button.textContent = switchText();
}

/* An arrow or a login can land on a key, which does not count as opening it. The mark is in the browser's history, so that Back and a reload keep it. */
export const showLanding = () => classList.toggle('landed', history.state === 'landed');

export function landOn(key) {
	history.replaceState('landed', '', `#${encodeURI(key)}`);
}

/* Goes to KEY as the result of an action, such as a rename. That is not opening it, so a masked value stays masked.
 * Without IS_OWN, KEY does not have the value of the opened key, which is the only one that may have been in sight. */
export function leadTo(key, isOwn = true) {
	const state = isOwn ? history.state : 'landed';
	location.hash = encodeURI(key);
	history.replaceState(state, '');
}

/* Returns whether that uncovers the value. */
export function openLanded() {
	const wasMasked = classList.contains('landed') && areHidden();
	history.replaceState(null, '');
	showLanding();
	return wasMasked;
}

export const toggleValues = () => hideValues(!areHidden());

/* For a place from which the switch above the tree cannot be reached. */
export const valuesSwitch = () => el('button.values-switch', {type: 'button', onclick: toggleValues}, switchText());
