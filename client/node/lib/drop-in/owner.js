// Works out whose session a save stores, and the meta that says so. The frameworks give each new id
// a new session, so a request carries the impersonation and the label from its last one.
'use strict';
const { isNewUser } = require('../core/impersonator');
const { ACTING_AS, LABEL, ifChanged } = require('../core/meta');
const { PassportLogin } = require('./request-state');

/** @import { Identity } from '../core/impersonator' */
/** @import { Read } from './records' */
/** @import { RequestState } from './request-state' */
/** @import { Save, Write } from './save' */

/**
 * Finds the owner in the data of a write, and corrects the impersonator's key in them.
 * @param {RequestState} request @param {Read | undefined} read @param {Write} write
 * @returns {Promise<Identity & {previous: Identity, isLogin: boolean}>} `isLogin` says whether
 *   Passport or `beginLogin` has announced one
 */
async function ownerOf(request, read, write) {
  const { records } = request;
  const { impersonator } = records;
  const previous = read?.user ? { ...read } : request.lastLogin;
  const named = await records.userOf(write.fields);
  const login = request.takePassportLogin(named);
  const isLogin = login !== PassportLogin.NONE || (request.hasBegunLogin && !read?.user);
  if (impersonator.key === undefined) return { user: named, previous, isLogin };
  const data = await records.decode(write.fields);
  const isAnnounced = isLogin && login !== PassportLogin.DELAYED && !request.goesOn;
  const identity = impersonator.identify(named, data, previous,
    isAnnounced || (request.hasBegunLogin && isNewUser(named, previous)));
  // @fastify/passport regenerates the session with its old user, and only then sets the new one.
  // That must not store a login of the customer, which would count toward her session limit.
  if (write.restarts && read?.actingAs && identity.user === read.actingAs) {
    for (const key of records.keysWithUser(data)) {
      delete data[key];
      delete write.session[key];
    }
    write.fields = records.encode(data);
    return { user: '', previous, isLogin };
  }
  if (!impersonator.hasMarker(data, identity.marker)) {
    impersonator.correct(data, identity);
    write.fields = records.encode(data);
    // Without a user, the request keeps the key, or a customer who follows would be logged in.
    if (named) impersonator.correct(write.session, identity);
  }
  return { ...identity, previous, isLogin };
}

/**
 * Returns the store's own meta for a save that begins a session or a login, or ends a login.
 * @param {Save} save @returns {Promise<Record<string, string | undefined>>}
 */
async function metaOfLogin({ request, base, user, actingAs, previous, isLogin, write }) {
  const { left } = request;
  const isSameOwner = user !== '' && user === previous.user;
  const carried = (user && left?.user === user && left.label) || '';
  const mayAsk = user && !actingAs && (isLogin || !carried);
  const label = (mayAsk && await write.findLabel()) || carried;
  // An empty entry clears what the session has. In a new one, it says that the owner has left.
  const hadActingAs = isSameOwner ? previous.actingAs : base.actingAs;
  const hadLabel = base.user ? left?.label : undefined;
  return {
    [ACTING_AS]: actingAs || ifChanged(hadActingAs, ''), [LABEL]: label || ifChanged(hadLabel, ''),
  };
}

/**
 * Leaves Passport's running login to the next save if a plugin may still write the impersonator's
 * key, and removes a key that the login has kept. Returns whether it did.
 * @param {RequestState} request @param {any} session
 */
function delayLogin(request, session) {
  const { goesOn, lastLogin, passportLogin, records } = request;
  const { impersonator } = records;
  if (passportLogin !== PassportLogin.RUNNING || !impersonator.hasFunction) return false;
  try {
    const data = records.ownDataOf(session);
    const identity = impersonator.identify(records.userIn(data), data, lastLogin, !goesOn);
    if (!impersonator.delaysLogin(identity, lastLogin.user, goesOn)) return false;
    impersonator.correct(session, identity);
  } catch {
    return false; // Saving the session will report the error.
  }
  request.passportLogin = PassportLogin.DELAYED;
  return true;
}

/**
 * Tells the request when Passport logs in. Its data may look like those of a renewal.
 * @param {any} req @param {RequestState} request
 */
function watchPassport(req, request) {
  const { impersonator } = request.records;
  let manager = req._sessionManager;
  const logIn = (/** @type {any[]} */ ...args) => {
    const callback = args.pop();
    request.passportLogin = PassportLogin.RUNNING;
    request.goesOn = !request.hasBegunLogin
      && impersonator.goesOn(req.session, request.lastLogin, args[2]);
    manager.logIn(...args, (/** @type {unknown} */ error) => {
      const isUnsaved = request.passportLogin === PassportLogin.RUNNING;
      if (isUnsaved && !delayLogin(request, req.session)) {
        request.passportLogin = PassportLogin.UNSAVED;
      }
      request.goesOn = false;
      callback(error);
    });
  };
  Object.defineProperty(req, '_sessionManager', {
    configurable: true,
    get: () => manager && Object.assign(Object.create(manager), { logIn }),
    set(given) {
      manager = given;
      if (request.lastLogin.actingAs) impersonator.watch(req);
    },
  });
}

module.exports = { delayLogin, metaOfLogin, ownerOf, watchPassport };
