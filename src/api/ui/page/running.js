/* A running write stays in sight, and a late response does not move the user. */

let running = 0;

/* Locks the buttons and fields of FORM, except the field EXEMPT, until WRITE ends. */
export async function whileLocked(form, write, exempt) {
	const buttons = form.querySelectorAll('button:enabled');
	const fields = form.querySelectorAll('input, textarea');
	const focused = document.activeElement;
	const lock = isLocked => {
		running += isLocked ? 1 : -1;
		form.ariaBusy = isLocked || null;
		for (const button of buttons) button.disabled = isLocked;
		for (const field of fields) field.readOnly = isLocked && field !== exempt;
	};
	lock(true);
	try {
		return await write();
	} finally {
		lock(false);
		/* A disabled button loses the focus. */
		if (document.activeElement === document.body) focused.focus();
	}
}

/* Returns a function that tells whether the user is still where they are now. */
export function markPlace() {
	const form = () => document.querySelector('dialog[open], .editor');
	const {hash} = location, markedForm = form();
	return () => location.hash === hash && form() === markedForm;
}

addEventListener('beforeunload', event => {
	const hasTypedText = document.querySelector('dialog.typed:not(:has([type=password]))');
	if (running > 0 || hasTypedText) event.preventDefault();
});
