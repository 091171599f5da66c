/* A live update takes nothing away from the user. It changes the elements that are there in place of making new ones, so the focus, a selection
 * and a scroll position stay. And it waits while a control is pressed, because a click is lost if its control moves from under the pointer.
 *
 * An old element stands in for a fresh one if both have the same tag, classes and `identity`. So a handler finds its own element through its event.
 * An element with a refresh() draws its own content, so the old one stays as it is. */

const HANDLERS = ['onclick', 'onchange'];
const BUSY = 'aria-disabled'; // set while the action of a button runs

export const CONTROLS = 'button, a, .row';

const postponed = new Map(); // the newest drawing of each box
let isPressed = false;

/* Calls DRAW, which changes BOX, as soon as no control is pressed. */
export function whenReleased(box, draw) {
	postponed.delete(box);
	if (isPressed) postponed.set(box, draw);
	else draw();
}

function release() {
	if (!isPressed) return;
	isPressed = false;
	setTimeout(() => [...postponed].forEach(([box, draw]) => whenReleased(box, draw))); // after the click
}

addEventListener('pointerdown', ({button, target}) => { isPressed ||= button === 0 && Boolean(target.closest(CONTROLS)); }, true);
addEventListener('pointerup', release, true);
addEventListener('pointercancel', release, true);
addEventListener('pointermove', ({buttons}) => buttons === 0 && release(), true); // a menu of the browser swallows the pointerup

/* For an element that its maker goes on using, so that no other may stand in for it. */
export const lasting = element => Object.assign(element, {identity: element});

/* Makes NODES the children of BOX, and touches as few as it can. */
export function place(box, nodes) {
	const wanted = new Set(nodes), focused = document.activeElement;
	for (const old of [...box.childNodes]) if (!wanted.has(old)) old.remove();
	let next = box.firstChild;
	for (const node of nodes) {
		if (node === next) next = next.nextSibling;
		else box.insertBefore(node, next);
	}
	if (focused !== document.activeElement) focused?.focus({preventScroll: true}); // it has moved
}

const isAlike = (a, b) => a.identity === b.identity && a.nodeName === b.nodeName && a.className === b.className;

function patch(old, fresh) {
	if (old === fresh || old.refresh) return old;
	if (old instanceof Text) {
		if (old.data !== fresh.data) old.data = fresh.data;
		return old;
	}
	for (const name of old.getAttributeNames()) if (name !== BUSY && !fresh.hasAttribute(name)) old.removeAttribute(name);
	for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
	for (const name of HANDLERS) old[name] = fresh[name];
	patchChildren(old, [...fresh.childNodes]);
	return old;
}

function patchChildren(box, nodes) {
	const spare = [...box.childNodes];
	place(box, nodes.map(fresh => {
		const at = spare.findIndex(old => isAlike(old, fresh));
		return at < 0 ? fresh : patch(spare.splice(at, 1)[0], fresh);
	}));
}

/* As replaceChildren, but false CONTENT is left out. The caller must not use its elements again, unless they are lasting. */
export function redraw(box, ...content) {
	const nodes = content.filter(Boolean).map(part => (part instanceof Node ? part : new Text(part)));
	whenReleased(box, () => patchChildren(box, nodes));
}
