/* One change of a key, from its history or from the plan of a rollback. A change without a time is only planned. */
import {count, el, timeText} from './base.js';
import {differences} from './differences.js';
import {masked} from './masks.js';
import {isRemoval} from './tree.js';

/* The API names how a write was asked for, such as compareAndSwap. The page says what it does to the key. */
function verbOf(change) {
	if (isRemoval(change)) return change.action === 'expire' ? 'expire' : 'delete';
	return change.prevNode ? 'change' : 'create';
}

export const summary = change => el('span.name', `${verbOf(change)}${change.time ? 'd' : ''} ${change.node.key}`, change.node.dir && '/',
	change.count > 0 && ` (${count(change.count, 'key')})`);

export const hasTtl = ({node, prevNode}) => Boolean(node.expiration || prevNode?.expiration);
export const changesContent = change => isRemoval(change) || !change.prevNode || change.node.value !== change.prevNode.value ||
	change.node.mode !== change.prevNode.mode;

const ttlText = ({ttl}) => (ttl === undefined ? 'none' : timeText(ttl));

/* A plan does not say which TTL a key has now. A write that keeps the TTL can be off by the second to which that is rounded. */
function describeTtl(change) {
	const {node, prevNode, time} = change;
	if (!time || !prevNode) return (node.ttl !== undefined || !changesContent(change)) && `TTL: ${ttlText(node)}`;
	const isKept = node.ttl === prevNode.ttl || (changesContent(change) && Math.abs(node.ttl - prevNode.ttl) <= 1);
	return !isKept && `TTL: ${ttlText(prevNode)} → ${ttlText(node)}`;
}

function describeMode({node: {mode}, prevNode}) {
	if (!prevNode) return mode && mode !== '644' && `mode: ${mode}`;
	return mode !== prevNode.mode && `mode: ${prevNode.mode ?? 'none'} → ${mode ?? 'none'}`;
}

/* OPENED is the key of the panel. */
export function drawEffect(change, opened) {
	const lines = differences(change.prevNode?.value, change.node.value);
	const details = !isRemoval(change) && [describeTtl(change), describeMode(change)].filter(Boolean).join(' · ');
	return el('div.change', summary(change), lines && masked([lines], change.node.key === opened), details && el('div.details', details));
}
