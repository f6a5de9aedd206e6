// Rules about HTTP headers that the adapters of all frameworks share.
'use strict';
const { TOKEN_HEADER } = require('./bearer');
const { CloakroomError, record } = require('./link');

/**
 * @typedef {object} HeaderMap The part of Fetch's Headers that Node's responses can offer too.
 * @property {() => Iterable<string>} keys returns the header names in lower case
 * @property {(name: string) => unknown} get
 * @property {(name: string, value: string) => void} set
 * @property {(name: string) => void} delete
 */
/** @typedef {[name: string, value: string]} Header */

// The headers that override Cache-Control in a CDN or a reverse proxy.
const CACHE_OVERRIDE = /cdn-cache-control$|^surrogate-control$|^x-accel-expires$/;
const ALLOWING = /^(public|(s-maxage|max-age)="?0*[1-9])/i;
const FORBIDDING = /^(private|no-store|no-cache|0)$/i;
const CACHE_DIRECTIVE = /[^\s,"](?:[^,"]|"[^"]*")*/g;

const PURPOSE_HEADERS = ['sec-purpose', 'purpose', 'x-sec-purpose'];
const PAGE_DESTINATIONS = ['document', 'frame', 'iframe'];

/** @param {unknown} cacheControl */
const directivesOf = (cacheControl) => (String(cacheControl ?? '').match(CACHE_DIRECTIVE) ?? [])
  .map((directive) => directive.trim());

/**
 * Whether a cache header forbids shared caching.
 * @param {unknown} value the value of Cache-Control, or of a header that overrides it
 */
const forbidsSharing = (value) => directivesOf(value).some((each) => FORBIDDING.test(each));

/** Whether `isShared` may depend on this header. @param {string} name the lowercase header name */
const isCacheHeader = (name) => name.endsWith('-control') || name.endsWith('expires');

/** Whether the application lets shared caches keep a response.
 * @param {Record<string, unknown>} headers the response headers, keyed by lowercase name */
function isShared(headers) {
  const isOverridden = Object.entries(headers).some(([name, value]) => (
    CACHE_OVERRIDE.test(name) && !forbidsSharing(value)));
  if (isOverridden) return true;
  if (forbidsSharing(headers['cache-control'])) return false;
  return directivesOf(headers['cache-control']).some((each) => ALLOWING.test(each))
    || Date.parse(String(headers.expires)) > Date.now();
}

/**
 * Upholds the rule "shared caches get no cookie", and keeps all caches from storing a bearer token.
 * @param {HeaderMap} headers
 */
function makePrivate(headers) {
  for (const name of [...headers.keys()]) {
    if (CACHE_OVERRIDE.test(name) && !forbidsSharing(headers.get(name))) headers.delete(name);
  }
  const kept = directivesOf(headers.get('cache-control'))
    .filter((each) => !/^(public|private|s-maxage)\b/i.test(each));
  if (!kept.includes('no-store')) kept.push('private');
  headers.set('cache-control', headers.get(TOKEN_HEADER) ? 'no-store' : kept.join(', '));
}

/** @param {import('node:http').ServerResponse} res @returns {HeaderMap} */
const headersOf = (res) => ({
  keys: () => res.getHeaderNames(),
  get: (name) => res.getHeader(name),
  set: (name, value) => res.setHeader(name, value),
  delete: (name) => res.removeHeader(name),
});

/**
 * Adds headers at `writeHead`, so that no later hook can drop them or make them cacheable.
 * @param {import('node:http').ServerResponse} res @param {() => Header[]} headers
 */
function addAtWriteHead(res, headers) {
  const { writeHead } = res;
  const addAndWrite = (/** @type {any[]} */ ...args) => {
    const added = headers();
    // Headers that are passed to `writeHead` would overwrite the added ones, so set them first.
    if (added.length && typeof args.at(-1) === 'object') {
      const given = record(args.pop());
      for (const [name, value] of Object.entries(given)) res.setHeader(name, value);
    }
    for (const [name, value] of added) {
      const lines = name === TOKEN_HEADER ? [] : [res.getHeader(name) ?? []].flat().map(String);
      res.setHeader(name, [...lines.filter((line) => line !== value), value]);
    }
    if (added.length) makePrivate(headersOf(res));
    return writeHead.apply(res, /** @type {any} */ (args));
  };
  res.writeHead = addAndWrite;
}

/** Whether a request comes from an EventSource, which reconnects by itself.
 * @param {string} method @param {string} [accept] */
const isEventStream = (method, accept) => method === 'GET' && accept === 'text/event-stream';

/**
 * Whether the headers show that the user will not see the response as a page. Turbo sends its forms
 * with `fetch`, but asks for HTML. Some clients send no Sec-Fetch headers.
 * @param {import('./bearer').FindHeader} header
 */
function isBackgroundRequest(header) {
  if (PURPOSE_HEADERS.some((name) => header(name)?.includes('prefetch'))) return true;
  const accept = header('accept') ?? '';
  if (accept.includes('html')) return false;
  const destination = header('sec-fetch-dest');
  if (destination && !PAGE_DESTINATIONS.includes(destination)) return true;
  if (header('x-requested-with') === 'XMLHttpRequest') return true;
  return accept !== '' && accept !== '*/*';
}

/**
 * Whether a response is a stream, judging by its headers, since the body does not reveal that.
 * @param {Headers} headers
 */
const isStreamed = (headers) => headers.has('transfer-encoding')
  || /event-stream|ndjson|jsonl/.test(headers.get('content-type') ?? '');

/** Whether an error page must not inherit this header from the response that it replaces.
 * @param {string} name the lowercase header name */
const isPageHeader = (name) => (
  /^(content-(?!security)|(etag|last-modified|location|cache-control|expires|set-cookie)$)/
    .test(name));

/** @param {string} subject */
const noCookie = (subject) => new CloakroomError(`NOCOOKIE ${subject} needs a new cookie, so it `
  + 'must be made in a request, before the headers are sent');

module.exports = {
  addAtWriteHead, headersOf, isBackgroundRequest, isCacheHeader, isEventStream, isPageHeader,
  isShared, isStreamed, makePrivate, noCookie,
};
