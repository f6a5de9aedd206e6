// Sends commands to the server through the console's gateway. README.md describes the requests.

import { pause } from './view.js';

/** @typedef {Record<string, any>} Fields */

const NEEDED_VERSION = 'This needs Cloakroom 0.7.0 or later on all nodes.';
const BATCH_COMMANDS = 100;
const POLL_MS = 200;
export const CURSOR_END = 2 ** 53;  // the 14 highest bits of a cursor are its slot
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Decodes base64 to a string. If the data is not valid UTF-8, bytes above 127 become lone
 * surrogates.
 * @param {string} base64
 */
export function decode(base64) {
  const raw = atob(base64);
  if (!/[\x80-\xff]/.test(raw)) return raw;
  const bytes = Uint8Array.from(raw, each => each.charCodeAt(0));
  try {
    return utf8.decode(bytes);
  } catch {
    return Array.from(bytes, byte => String.fromCharCode(byte | (byte > 127 ? 0xdc00 : 0)))
      .join('');
  }
}

/** The reverse of `decode`. @param {string} text */
export function encode(text) {
  return btoa(text.replace(/[^]/gu, each => /\p{Surrogate}/u.test(each)
    ? String.fromCharCode(each.charCodeAt(0) & 255)
    : String.fromCharCode(...new TextEncoder().encode(each))));
}

/** @returns {never} */
function unreachable() {
  throw new Error('The console is unreachable.');
}

/**
 * Polls for a slow response, so that it holds none of the browser's few connections.
 * @param {string} path @param {string} body @param {string} authorization
 * @returns {Promise<string>}
 */
async function post(path, body = '', authorization = sessionStorage.ticket) {
  const headers = { authorization, prefer: 'respond-async' };
  const response = await fetch(`api/${path}`, { method: 'POST', headers, body }).catch(unreachable);
  const text = await response.text().catch(unreachable);
  if (response.status === 202) return pause(POLL_MS).then(() => post('late', text));
  if (response.status === 401 && path !== 'login') leave('Your login has ended.');
  // A proxy answers with a page of its own while the console is down.
  if (response.status > 500 && !text.startsWith('The ')) unreachable();
  if (!response.ok) throw new Error(text);
  return text;
}

/** Leaves the console and clears all data cached for the account. @param {string} farewell */
function leave(farewell) {
  sessionStorage.clear();
  sessionStorage.farewell = farewell;
  location.reload();
}

/** @param {string} account @param {string} password */
export async function logIn(account, password) {
  const ticket = await post('login', '', `Account ${encode(account)}.${encode(password)}`);
  sessionStorage.clear();
  Object.assign(sessionStorage, { ticket, account });
}

export async function logOut() {
  history.replaceState(null, '', location.pathname);
  await post('logout').finally(() => leave(''));
}

/** @param {string[]} words */
const packed = words => words.map(encode).join('.');

/**
 * Converts an error reply. If a node does not know the command or an option, it adds the version
 * that the console needs. A PARTIAL quotes the error of the shard that has failed.
 * @param {string} reply
 */
function errorOf(reply) {
  const isUnknown = /^(PARTIAL .*)?ERR (unknown (command|subcommand|option)|wrong number of arg)/;
  return new Error(
    isUnknown.test(reply) ? `${reply.replace(/[ .]+$/, '')}. ${NEEDED_VERSION}` : reply);
}

/**
 * Decodes the base64 strings in a reply. This is faster than a JSON.parse reviver.
 * @param {any} value @returns {any}
 */
function unpacked(value) {
  if (typeof value === 'string') return decode(value);
  if (Array.isArray(value)) return value.map(unpacked);
  return value?.error ? errorOf(decode(value.error)) : value;
}

/** @param {string} path @param {string[][]} commands @returns {Promise<any[][]>} */
const replies = async (path, commands) =>
  unpacked(JSON.parse(await post(path, commands.map(packed).join())));

/**
 * Sends commands to every node, and returns each responding node's replies. Error replies become
 * Error objects.
 * @param {string[][]} all
 */
export const askEach = all => replies('each', all);

/**
 * Sends commands to one node, and returns its replies. Error replies become Error objects.
 * @param {string[][]} commands
 */
export async function ask(commands) {
  const all = [];
  for (let i = 0; i < commands.length; i += BATCH_COMMANDS) {
    all.push(...(await replies('any', commands.slice(i, i + BATCH_COMMANDS)))[0]);
  }
  return all;
}

/** @param {unknown} reply */
export const isDenied = reply => reply instanceof Error && reply.message.startsWith('NOPERM');

/** Whether a command will fail each time that it is sent. @param {any} reply */
export const isRefused = reply => reply instanceof Error && /^(NOPERM|ERR) /.test(reply.message);

/** The progress of a scan at `cursor`, from 0 to 1. @param {string} cursor */
export const shareBefore = cursor => Number(cursor) / CURSOR_END;

/**
 * Returns the reply, or undefined if permission was denied. Throws any other error.
 * @param {any} reply
 */
export function allowed(reply) {
  if (isDenied(reply)) return undefined;
  if (reply instanceof Error) throw reply;
  return reply;
}

/** @param {...string} words */
export const read = async (...words) => allowed((await ask([words]))[0]);

/** Runs a command, and returns its reply or an Error. Never throws. @param {...string} words */
export const attempt = (...words) => ask([words]).then(([reply]) => reply, error => error);

/**
 * Like `attempt`, for a command that ends sessions.
 * @param {string} reason may be empty @param {...string} words
 */
export const revoke = (reason, ...words) => attempt(...words, ...reason ? ['REASON', reason] : []);

/**
 * Has the gateway work on a summary of logins for a moment. Never throws.
 * @param {string[]} words an id for the summary, the namespace, the present time, and the earliest
 *   login to rank
 * @returns {Promise<number | any[] | Error>} the progress in thousandths, or the result
 */
export const summarize = words =>
  post('summary', packed(words)).then(text => unpacked(JSON.parse(text)), error => error);

/** The server's unix time, or undefined if the account may not read it. */
export async function serverTime() {
  const time = await attempt('TIME');
  return time instanceof Error ? undefined : time[0] * 1000 + time[1] / 1000;
}

/** @type {Promise<number | undefined> | undefined} */
let askedTime;

/**
 * Calls `act` when the server's clock has passed a unix time, unless that is weeks away. Because
 * clocks differ, that takes at least a moment.
 * @param {number} ms @param {() => unknown} act
 */
export async function atServerTime(ms, act) {
  askedTime ??= serverTime().finally(() => { askedTime = undefined; });
  const left = ms - (await askedTime ?? Date.now());
  if (left < 2 ** 30) setTimeout(act, Math.max(left, 0) + 500);
}

/** Whether an outage, failover or slot migration has caused an error, so a retry may succeed. */
export const isTransient = (/** @type {Error} */ error) =>
  (/^(TRYAGAIN|PARTIAL|UNCERTAIN|CLUSTERDOWN|MASTERDOWN|LOADING|BUSY)\b/.test(error.message)
    || /^The \w+ is unreachable/.test(error.message))
  && !error.message.endsWith(NEEDED_VERSION);

/** @param {any[]} flat alternating names and values @returns {Fields} */
export const named = flat =>
  Object.fromEntries(flat.flatMap((name, i) => i % 2 ? [] : [[name, flat[i + 1]]]));

/** @param {unknown} reply the reply to INFO @returns {Record<string, string>} */
export function infoOf(reply) {
  const lines = typeof reply === 'string' ? reply.matchAll(/^([\w.|-]+):(.*)$/gm) : [];
  return Object.fromEntries(Array.from(lines, line => line.slice(1)));
}

let mayListNamespaces = true;

/** Lists the namespaces that the account can see. @returns {Promise<string[]>} */
export async function namespaces() {
  let names = mayListNamespaces ? await read('SESSION.NAMESPACES') : undefined;
  if (!names) {
    mayListNamespaces = false;
    const lines = (await askEach([['INFO', 'sessions']])).flat().map(allowed).join('\n');
    names = lines.match(/^.+(?=:live=)/gm) ?? [];
  }
  return [...new Set(names)]
    .sort((a, b) => Number(a === 'default') - Number(b === 'default') || a.localeCompare(b));
}
