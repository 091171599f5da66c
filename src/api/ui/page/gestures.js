/* One gesture is one step. The rest of a double click or of a held key must not
 * reach what its first part has opened. These listeners run before all others. */
import {CONTROLS} from './redraw.js';

const SECOND_CLICK_MS = 1000;
const SECOND_CLICK_PIXELS = 4;
const COMPOSING_KEY_CODE = 229; // Safari sends the last key without isComposing

let firstClick = null;
let dropsClick = false;
let firstKeyTarget = null;

function drop(event) {
	event.preventDefault();
	event.stopImmediatePropagation();
}

function isRestOfClick({target, detail, timeStamp, x, y}) {
	if (!firstClick) return false;
	const isNew = target !== firstClick.target;
	if (detail > 1) return isNew || target.closest(CONTROLS);
	/* A slow double click arrives as two single ones. */
	return isNew && target.closest('button') &&
		timeStamp - firstClick.timeStamp < SECOND_CLICK_MS &&
		Math.hypot(x - firstClick.x, y - firstClick.y) < SECOND_CLICK_PIXELS;
}

export const isSaveKey = ({key, ctrlKey, metaKey, altKey}) =>
	(ctrlKey || metaKey) && !altKey && ['Enter', 's', 'S'].includes(key);

function mayRepeat(event) {
	const {key, target} = event;
	const beganInText = firstKeyTarget?.matches('textarea');
	if (key === 'Escape' || isSaveKey(event)) return false;
	if (key === 'Enter' && !beganInText) return false;
	if (/^(Tab|Arrow|Page)/.test(key) && !beganInText) return !target.matches('textarea');
	return target === firstKeyTarget;
}

/* Words are selected on mousedown, so the click would be too late. */
addEventListener('mousedown', event => {
	dropsClick = isRestOfClick(event);
	if (dropsClick) drop(event);
	else firstClick = event;
}, true);

/* A disabled button gets no mousedown, but it gets the click if its write ends in between. */
addEventListener('click', event => {
	const isByMouse = event.detail > 0, isRepeated = event.detail > 1 && event.target.closest(CONTROLS);
	if (isByMouse && dropsClick || isRepeated) drop(event);
}, true);

addEventListener('keydown', event => {
	const isComposing = event.isComposing || event.keyCode === COMPOSING_KEY_CODE;
	if (!event.repeat) firstKeyTarget = event.target;
	if (isComposing) event.stopImmediatePropagation();
	else if (event.repeat && !mayRepeat(event)) drop(event);
}, true);
