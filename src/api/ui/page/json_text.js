/* JSON as text. Parsing and printing would reorder names, drop duplicates and round numbers. */

/* Why TEXT is not JSON, or ''. */
function fault(text) {
	try {
		JSON.parse(text.replace(/^\ufeff/, ''));
		return '';
	} catch (error) {
		return error.message;
	}
}

export const isDocument = text => /^\s*[[{]/.test(text) && !fault(text);

/* The kinds of white space between the items of a document. */
export const spacingOf = text => [...new Set(text.replace(/"(?:[^"\\]|\\.)*"/g, '0').match(/(?<=[,:])\s*|\s+/g))].sort().join();

/* A warning if TEXT is not JSON, although the suffix of KEY or its value BEFORE says that it should be. Otherwise ''. */
export function jsonWarning(key, text, before = '') {
	const claim = isDocument(before) ? 'The value was valid JSON, and the new one is not'
		: /\.json\s*$/i.test(key) && 'The name ends in .json, but the value is not valid JSON';
	const reason = claim && fault(text);
	return reason ? `${claim}: ${reason}.` : '';
}

/* One item a line. Other text stays as it is. */
export function indentJson(text) {
	if (!isDocument(text)) return text;
	let result = '', depth = 0;
	const newLine = () => `\n${'  '.repeat(depth)}`;
	for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[^\s[\]{},:]+/g)) {
		if (token === '[' || token === '{') {
			depth++;
			result += token + newLine();
		} else if (token === ']' || token === '}') {
			depth--;
			result += newLine() + token;
		} else {
			result += token + (token === ',' ? newLine() : token === ':' ? ' ' : '');
		}
		if (result.length > 20 * text.length) return text; // deeply nested
	}
	return result;
}

/* As indentJson, but what is around the document stays, such as a byte order mark and the last line end. */
export const formatJson = text => text.replace(/\S.*\S/s, indentJson);
