// The Better Auth plugin. It takes over the `session` model from the database adapter, and lets the
// revocation routes accept the public ids ("references") that session lists contain in place of
// tokens.
'use strict';
const { unescape } = require('node:querystring');
const { lazyClient } = require('../clients');
const { secondsLeft, timeLeft } = require('../core/extension');
const { labelFinder } = require('../core/meta');
const { refusePassiveOption } = require('../core/passive');
const { reasonIn } = require('../core/reasons');
const { beginLogin, currentScope, newScope, runIn, runningScope } = require('../core/scope');
const { Sessions } = require('../core/sessions');
const { refuseDeviceOptions } = require('../device');
const { record } = require('../link');
const { SessionModel } = require('./adapter');
const { callsOf, runAs } = require('./calls');
const { Impersonations, linkIn } = require('./impersonation');
const { IMPERSONATOR_TOKEN, Rows, SCOPE, TOKEN, UNLIMITED, parseReference } = require('./rows');

/** @import * as api from '../../better-auth' */

const REVOKING_PATHS = ['/revoke-session', '/revoke-other-sessions', '/admin/revoke-user-session'];
// The endpoints that read a password's hash themselves, and then log the user in.
const PASSWORD_PATHS =
  ['/sign-in/email', '/sign-in/username', '/sign-in/phone-number', '/change-password'];
const LEAVING_PATHS = ['/admin/stop-impersonating', '/sign-out'];

/**
 * Lets `findSession` accept a public session id in place of a token during this request, once the
 * caller is authenticated. The caller's own token is replaced with its public id too, because the
 * revocation routes compare tokens to recognize the current session.
 * @param {any} context Better Auth's context for the current request
 */
function acceptReferences(context) {
  const { internalAdapter: internal } = context;
  const referToOwn = () => {
    const { session } = context.session;
    context.session.session = { ...session, token: session.id };
  };
  context.internalAdapter = {
    ...internal,
    listSessions(/** @type {unknown[]} */ ...args) {
      if (context.session) referToOwn();
      return internal.listSessions(...args);
    },
    async findSession(/** @type {string} */ token) {
      const user = context.session && parseReference(token)?.user;
      if (!user) return internal.findSession(token);
      referToOwn();
      const listed = await internal.listSessions(user);
      const session = listed.find((/** @type {any} */ { id }) => id === token);
      if (!session) return null;
      return { session, user: await internal.findUserById(user) };
    },
  };
}

/**
 * Keeps sign-out from accepting a public session id, which does not authenticate the caller.
 * @param {any} context
 */
function ignoreReferences(context) {
  const { internalAdapter: internal } = context;
  context.internalAdapter = {
    ...internal,
    async deleteSession(/** @type {string} */ token) {
      if (parseReference(token)) return undefined;
      return internal.deleteSession(token);
    },
  };
}

/** Whether the two-factor plugin may delete a session right after this request has created one.
 * @param {any} request */
const concernsTwoFactor = (request) => Boolean(request.path?.startsWith('/two-factor/'))
  || (request.context.options.plugins.find((/** @type {any} */ { id }) => id === 'two-factor')
    ?.hooks.after.some((/** @type {any} */ { matcher }) => matcher(request)) ?? false);

/** Whether the cookies name a device on which the user may skip the second factor.
 * @param {any} internal @param {string} cookies @param {string} user */
async function isTrusted(internal, cookies, user) {
  for (const [identifier] of unescape(cookies).matchAll(/trust-device-[\w-]+/g)) {
    const trust = await internal.findVerificationValue(identifier);
    if (trust?.value === user && trust.expiresAt > new Date()) return true;
  }
  return false;
}

/**
 * Exempts the two-factor plugin's sessions from the session limit. The plugin replaces the caller's
 * session, and creates a temporary one after the password check. Neither is a new device.
 * @param {any} context @param {any} request
 */
function exemptFromLimit(context, { path, headers }) {
  const { internalAdapter: internal } = context;
  const isExempt = async (/** @type {string} */ user) => {
    if (path.startsWith('/two-factor/')) return context.session?.user.id === user;
    const found = await internal.findUserById(user);
    if (!found?.twoFactorEnabled) return false;
    const skipsSecondFactor = await isTrusted(internal, headers?.get('cookie') ?? '', user);
    return !skipsSecondFactor;
  };
  context.internalAdapter = {
    ...internal,
    /** @param {string} user @param {unknown} forget @param {object} data @param {unknown[]} rest */
    createSession: async (user, forget, data, ...rest) => internal.createSession(
      user, forget, { ...data, [UNLIMITED]: await isExempt(user) }, ...rest),
  };
}

/**
 * Sets up the request context for logins and revocations, even in runtimes without node:http.
 * @param {any} context @param {any} request
 */
function enterRequest(context, request) {
  const { path } = request;
  const outer = currentScope();
  // A hook may call another endpoint, so nested requests share one record of revoked users.
  if (outer) outer.revoked ??= new Map();
  const revoked = outer?.revoked;
  // Only a revocation after the hash was read concerns a login, whatever the caller did before.
  const running = PASSWORD_PATHS.includes(path) ? undefined : runningScope();
  const scope = running ?? { ...newScope(), revoked };
  const about = callsOf(request);
  const calls = Object.entries(context.internalAdapter);
  const internal = Object.fromEntries(calls.map(([name, call]) => [name,
    (/** @type {unknown[]} */ ...args) => (
      runIn(scope, () => runAs(about(name), () => call(...args))))]));
  context.internalAdapter = {
    ...internal,
    /** @param {string} user @param {unknown} forget @param {object} data @param {unknown[]} rest */
    createSession: (user, forget, data, ...rest) => (
      internal.createSession(user, forget, { ...data, [SCOPE]: scope }, ...rest)),
  };
}

/**
 * Lets the admin plugin's impersonation begin on the employee's own session.
 * @param {any} context
 */
function enterImpersonation(context) {
  const { internalAdapter: internal } = context;
  context.internalAdapter = {
    ...internal,
    /** @param {string} user @param {unknown} forget @param {object} data @param {unknown[]} rest */
    createSession: (user, forget, data, ...rest) => internal.createSession(
      user, forget, { ...data, [IMPERSONATOR_TOKEN]: context.session.session.token }, ...rest),
  };
}

/**
 * Returns the token of the employee's own session, which the admin plugin keeps in a cookie. Its
 * signature needs no check, because the token itself is the credential.
 * @param {any} request
 */
function impersonatorTokenOf({ context, headers, path }) {
  const cookies = headers?.get('cookie');
  if (!cookies || path === '/get-session' || path === '/admin/impersonate-user') return undefined;
  const start = `${context.createAuthCookie('admin_session').name}=`;
  const pair = cookies.split(/; */).find((/** @type {string} */ each) => each.startsWith(start));
  const [token] = unescape(pair?.slice(start.length) ?? '').split(':');
  return TOKEN.test(token) ? token : undefined;
}

/**
 * Ends the browser's impersonation when the request returns to the employee, signs out or logs in.
 * @param {Impersonations} impersonations @param {any} request
 */
function leaveImpersonation(impersonations, request) {
  const { context, path } = request;
  const { internalAdapter: internal } = context;
  const name = LEAVING_PATHS.includes(path) ? 'deleteSession' : 'createSession';
  context.internalAdapter = {
    ...internal,
    async [name](/** @type {unknown[]} */ ...args) {
      const result = await internal[name](...args);
      await impersonations.leave(String(impersonatorTokenOf(request)));
      return result;
    },
  };
}

/**
 * Implements `endsIn`. An impersonation also ends with the employee's own session.
 * @param {Sessions} sessions @param {Impersonations} impersonations
 * @param {{token: string, expiresAt: Date | string} | null} [session]
 */
async function endsIn(sessions, impersonations, session) {
  if (!session) return null;
  if (!TOKEN.test(session.token)) throw new TypeError('endsIn needs the `session` of getSession');
  const leftMs = await timeLeft(sessions, session.token);
  const { user, meta, deadline } = await sessions.peek(session.token, 'NOTOUCH');
  const link = linkIn(record(meta));
  const chain = link ? await impersonations.chainOf(link, user) : [];
  if (leftMs === undefined || !deadline || !chain) return null;
  const earlierMs = Math.max(0, ...chain.map((own) => deadline - Number(own.deadline)));
  return secondsLeft(leftMs - earlierMs, Number(new Date(session.expiresAt)) - Date.now());
}

/**
 * Turns columns that reference a session, such as the OAuth provider's, into plain text. A foreign
 * key would need a session row and the database's id type. The adapter and the migrations share
 * these schema objects.
 * @param {Record<string, {fields: Record<string, any>}>} tables
 */
function dropForeignKeys(tables) {
  for (const column of Object.values(tables).flatMap(({ fields }) => Object.values(fields))) {
    if (column.references?.model === 'session') delete column.references;
  }
}

/** @param {(request: any) => boolean} matcher
 * @param {(context: any, request: any) => void} prepare */
const before = (matcher, prepare) => (
  { matcher, handler: async (/** @type {any} */ request) => prepare(request.context, request) });

/** @param {api.Options} options @returns {any} */
function cloakroom({ client, namespace, ...others }) {
  refuseDeviceOptions('the plugin for Better Auth', others);
  refusePassiveOption(others, 'call getSession with query: { disableRefresh: true }');
  const sessions = new Sessions({ client: lazyClient(client, namespace), namespace });
  const impersonations = new Impersonations(sessions);
  const labelOf = labelFinder(others);
  return {
    id: 'cloakroom',
    beginLogin: () => beginLogin(currentScope()),
    endsIn: (/** @type {any} */ session) => endsIn(sessions, impersonations, session),
    withReason: (/** @type {string} */ reason, /** @type {() => unknown} */ work) => (
      runAs({ reason: reasonIn({ reason }) }, work)),
    init(/** @type {any} */ { adapter, options, tables }) {
      if (!options.database || options.secondaryStorage) {
        throw new TypeError('cloakroom-session needs Better Auth with a database and without '
          + 'secondaryStorage. Otherwise it keeps sessions where a logout does not end them');
      }
      dropForeignKeys(tables);
      const rows = new Rows(sessions, tables.session.fields);
      new SessionModel(rows, impersonations, labelOf).takeOver(adapter);
    },
    hooks: {
      before: [
        before(({ path, query }) => path !== '/get-session' || query?.disableRefresh, enterRequest),
        before(({ path }) => path === '/admin/impersonate-user', enterImpersonation),
        before((request) => impersonatorTokenOf(request) !== undefined,
          (_, request) => leaveImpersonation(impersonations, request)),
        before(({ path }) => REVOKING_PATHS.includes(path), acceptReferences),
        before(({ path }) => path === '/sign-out', ignoreReferences),
        before(concernsTwoFactor, exemptFromLimit),
      ],
    },
  };
}

module.exports = { cloakroom };
