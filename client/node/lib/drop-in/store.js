// The drop-in store's public API for express-session, @fastify/session and applications. index.d.ts
// documents the methods.
'use strict';
const { EventEmitter } = require('node:events');
const { promisify } = require('node:util');
const { answer } = require('../answer');
const { monotonicNow } = require('../clock');
const { secondsLeft, timeLeft } = require('../core/extension');
const { withChanges } = require('../core/fields');
const { Reason, reasonIn } = require('../core/reasons');
const { beginLogin, runningScope } = require('../core/scope');
const { showChanges, updateAll } = require('../core/update-all');
const { RESERVED_KEYS, withExpiry } = require('../express/data');
const {
  hasStayedPassive, isMarked, markPassive, rememberExpiry, seemsPassive, unmark,
} = require('../express/passive');
const { endOrDestroy } = require('../express/response');
const { DISK_FULL, record, text, unless } = require('../link');
const { adopt, completeMeta } = require('./earlier-logins');
const { checkFastifySession } = require('./fastify-session');
const { settleOnFullDisk } = require('./full-disk');
const { keepAlive } = require('./keep-alive');
const { mayEndAtOnce, saveLoginFirst, userIn } = require('./login-first');
const { checkOptions } = require('./options');
const { OrdinaryRequest } = require('./ordinary');
const { delayLogin, watchPassport } = require('./owner');
const { checkPassive, isUnchanged, onFastifySession, withholdCookie } = require('./passive');
const { METADATA, Records, emptyRead, generationOf, isQuiet, keyOf } = require('./records');
const { PassportLogin } = require('./request-state');
const { saveGeneration, saveSession } = require('./save');
const { Tracker, reqOf } = require('./tracker');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Read } from './records' */
/** @import { RequestState } from './request-state' */
/** @import { Write } from './save' */

/** The base class. A Fastify site may not have express-session installed. @type {any} */
let Store = EventEmitter;
try {
  ({ Store } = /** @type {any} */ (require('express-session')));
} catch (error) {
  if (/** @type {any} */ (error).code !== 'MODULE_NOT_FOUND') throw error;
}

const nobody = () => undefined;

const endedOrReplaced = () => (
  Object.assign(new Error('the session has ended or was replaced'), { code: 'ENOENT' }));

/**
 * Adds what the framework expects of a loaded session, but what is not stored.
 * @param {any} session @param {Read} read
 */
function complete(session, read) {
  if (session?.[METADATA] && !generationOf(session)) session[METADATA] = { generation: read.id };
  if (read.isManaged && !('expires' in Object(session.cookie))) withExpiry(session);
}

/** Returns the id of an Express or Fastify request's session. @param {any} req */
const idOf = (req) => req.session?.sessionStoreId ?? req.sessionID;

/** Whether an Express request is a page whose response has yet to end. @param {any} req */
const isRunningPage = (req) => Boolean(req?.res) && !req.upgrade && !req.res.writableEnded;

class DropInStore extends Store {
  #options;
  #records;
  #tracker;
  /** The latest pending write for each session id. @type {Map<string, Promise<unknown>>} */
  #writing = new Map();
  /** @type {((req: any) => void) | undefined} */
  #generate;
  /** The first id that has led to no session, by Node's request. @type {WeakMap<object, string>} */
  #unknownIds = new WeakMap();

  /** @param {api.DropInOptions} options */
  constructor(options) {
    super();
    checkOptions(options);
    checkFastifySession(options.warn);
    this.#options = options;
    this.#records = new Records(options);
    this.#tracker = new Tracker(this.#records);
    this.passive = this.passive.bind(this);
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    const id = String(sid);
    const req = runningScope()?.req;
    const getting = async () => {
      if (this.#writing.has(id)) await this.#writing.get(id);
      let read = await this.#records.load(id, /* servesWrite */ false);
      if (!read.handle) return null;
      let session = await this.#records.decode(read.fields);
      if (this.#records.hasUser && !read.user && await adopt(this.#records, read, session)) {
        read = await this.#records.find(id);
        if (!read.handle) return null;
        read.lacksMeta = read.user !== '';
        session = await this.#records.decode(read.fields);
      }
      complete(session, read);
      const userOf = (/** @type {unknown} */ data) => this.#records.userIn(data);
      if (this.#records.impersonator.isFalse(session, read.user, userOf)) {
        await this.#records.destroy(id, Reason.FALSE_IMPERSONATOR);
        return null;
      }
      await this.#records.describe(read, session);
      this.#tracker.setSourceWithParts(session, read);
      return session;
    };
    return answer(getting(), callback && ((error, session) => {
      if (!session && req && !this.#unknownIds.has(req)) this.#unknownIds.set(req, id);
      const read = generationOf(session) && this.#tracker.sourceOf(session).read;
      if (!read) return callback(error, session);
      const isPassive = () => isMarked(req);
      this.#keepAlive(read, runningScope()?.res, { touches: false, isPassive });
      this.#tracker.run(session, read, () => callback(error, session));
    }));
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const id = String(sid);
    const saving = this.#ordinaryOf(id, session)?.save();
    if (saving) return answer(this.#inTurn(id, () => saving), callback);
    const generation = generationOf(session);
    return answer(this.#save(id, session, async (request, read, write) => {
      if (generation !== undefined) {
        const isSameGeneration = await this.#hasGeneration(read, generation);
        write.restarts = !isSameGeneration;
      }
      return saveSession(request, id, read, write);
    }), callback);
  }

  /**
   * The save of @fastify/session, which must fail if the stored generation is not `expected`.
   * @param {string} sid @param {string} expected @param {any} session @param {Callback} [callback]
   */
  compareAndSet(sid, expected, session, callback) {
    const id = String(sid);
    return answer(this.#save(id, session, async (request, known, write) => {
      // A new @fastify/session generation starts a new session, with a new handle.
      write.restarts = (generationOf(session) ?? id) !== expected;
      let read = known;
      const isKnown = await this.#hasGeneration(known, expected);
      if (!isKnown) read = await this.#requireGeneration(id, expected);
      const saved = await saveGeneration(request, id, read, write);
      if (saved) return saved;
      if (write.restarts) throw endedOrReplaced();
      // The save was dropped. That is no error if the generation lives on, as after a logout that
      // has only removed the user.
      await this.#requireGeneration(id, expected);
      return undefined;
    }), callback);
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    const id = String(sid);
    const ordinary = this.#ordinaryOf(id, session);
    if (ordinary && !ordinary.needsTouch() && mayEndAtOnce(session.req.res)) {
      endOrDestroy(session.req.res, () => callback?.(null, null));
      return Promise.resolve(null);
    }
    const request = this.#tracker.requestOf(session);
    const touching = async () => {
      if (this.#options.disableTouch || this.#options.disableTTL) return null;
      const source = this.#tracker.sourceOf(session).read;
      const idle = this.#records.lifetime(session, source?.expires);
      if (!idle) return this.#destroy(id, request);
      if (isRunningPage(session?.req) && hasStayedPassive(session.req)) return null;
      if (this.#writing.has(id)) await this.#writing.get(id);
      let read = request.baseOf(id, source);
      if (!read) read = await this.#records.load(id);
      if (read.lacksMeta && session?.req?.headers) {
        await completeMeta(this.#records, read, session, session.req);
      }
      if (!read.handle || isQuiet(read, idle)) return null;
      read.idle = undefined;
      await this.#records.save(id, idle, ['IFHANDLE', read.handle]).catch(unless(DISK_FULL));
      return null;
    };
    return answer(touching(), callback);
  }

  /** The short way waits for no earlier write. @param {string} id @param {any} session */
  #ordinaryOf(id, session) {
    return this.#writing.has(id) ? undefined : this.#tracker.ordinaryOf(id, session);
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    return answer(this.#destroy(String(sid), this.#tracker.requestOf()), callback);
  }

  /** @param {Callback} [callback] */
  length(callback) {
    const counting = Promise.all(this.#writing.values())
      .then(() => this.#records.sessions.inNamespace('STATS'));
    return answer(counting.then((reply) => Number(record(reply).live)), callback);
  }

  /** @param {Callback} [callback] */
  clear(callback) {
    const request = this.#tracker.requestOf();
    const clearing = async () => {
      await Promise.all(this.#writing.values());
      const { sessions } = this.#records;
      await request.destroy([...request.reads.keys()], () => sessions.clear(request.scope));
      return null;
    };
    return answer(clearing(), callback);
  }

  /**
   * express-session assigns this function, and calls it for a request without a session.
   * @param {(req: any) => void} generate
   */
  set generate(generate) {
    this.#generate = generate;
  }

  get generate() {
    return (/** @type {any} */ req) => {
      const request = this.#tracker.enter(req);
      const unknownId = req.sessionID;
      this.#generate?.(req);
      if (req.sessionID === unknownId) request.remember(emptyRead(unknownId));
      this.#saveLoginFirst(req);
      if (isMarked(req)) this.#withholdCookie(req);
    };
  }

  /** @param {any} req @param {Callback} callback */
  regenerate(req, callback) {
    const id = String(req.sessionID);
    const request = this.#tracker.enter(req);
    const replace = () => answer(this.#destroy(id, request), (error) => {
      this.generate(req);
      callback(error);
    });
    if (!request.isSwitching(id, req.session)) {
      replace();
      return;
    }
    // A new session would restart the impersonator's timeouts, so his own moves to the new id.
    this.generate(req);
    const newId = String(req.sessionID);
    const moving = this.#inTurn(id, () => request.move(id, newId));
    answer(this.#inTurn(newId, () => moving), (error) => (error ? replace() : callback(null)));
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const { read } = this.#tracker.sourceOf(data);
    const session = super.createSession(req, data);
    if (!read) return session;
    // `store.load` passes a fake request without headers.
    if (!req.headers) {
      this.#tracker.setSource(session, read);
      return session;
    }
    const request = this.#tracker.load(req, read);
    const own = request.remember(read);
    this.#tracker.setSource(session, own);
    rememberExpiry(req);
    this.#saveLoginFirst(req);
    if (isMarked(req)) this.#withholdCookie(req);
    const { hasLabel, impersonator } = this.#records;
    const needsLogins = own.actingAs || (own.user && (hasLabel || impersonator.hasFunction));
    if (needsLogins) watchPassport(req, request);
    this.#keepAlive(own, req.res ?? runningScope()?.res,
      { touches: !this.#options.disableTouch, isPassive: () => seemsPassive(req) });
    if (own === read && OrdinaryRequest.canBegin(this.#records, read, data)) {
      request.ordinary = new OrdinaryRequest(request, read);
    }
    return session;
  }

  /** @param {any} req */
  #saveLoginFirst(req) {
    saveLoginFirst(req, this.#options.user ?? nobody, () => this.#tracker.revoker(req));
  }

  /** @param {Read} read @param {any} res @param {Parameters<typeof keepAlive>[3]} options */
  #keepAlive(read, res, options) {
    if (!this.#options.disableTTL) keepAlive(this.#records, read, res, options);
  }

  /** @type {api.DropInStore['beginLogin']} */
  beginLogin(req) {
    beginLogin(this.#tracker.revoker(req).scope);
  }

  /** @param {any} req @param {unknown} [_] @param {() => void} [next] */
  passive(req, _, next) {
    markPassive(req, this.#records.sessions.warn);
    if (req.session) {
      this.#withholdCookie(req);
      checkPassive(this.#tracker.requestOf(req.session), req, idOf(req), req.session);
    } else if (req.raw) {
      onFastifySession(req, () => this.#withholdCookie(req));
    }
    next?.();
  }

  /** @param {any} req */
  #withholdCookie(req) {
    withholdCookie(req, () => isMarked(req) && this.#isUnchanged(idOf(req), req.session));
  }

  /** @param {string} id @param {any} session */
  #isUnchanged(id, session) {
    return isUnchanged(this.#records, session, this.#tracker.requestOf(session).reads.get(id));
  }

  /** @param {any} req */
  async endsIn(req) {
    if (!req?.headers) throw new TypeError('endsIn needs the request');
    const id = idOf(req);
    if (!id) return null;
    await this.#writing.get(id);
    const isFastify = Boolean(generationOf(req.session));
    const read = this.#tracker.revoker(req).reads.get(id);
    const isAboutToExtend = !isFastify && !this.#options.disableTouch && !seemsPassive(req)
      && Number(read?.quietUntil) <= monotonicNow();
    const leftMs = await timeLeft(this.#records.sessions, keyOf(id), isAboutToExtend);
    // @fastify/session itself ends a session at the date in its stored cookie.
    const expires = isFastify && read?.expires;
    return secondsLeft(leftMs, expires ? expires - Date.now() : undefined);
  }

  /** @type {api.DropInStore['devices']} */
  async devices(who) {
    const { user, key } = await this.#identify(who);
    return this.#records.sessions.devices(user, key);
  }

  /** @type {api.DropInStore['endDevice']} */
  async endDevice(who, handle, options) {
    const reason = reasonIn(options);
    const { user, request } = await this.#identify(who);
    return request.revoke(user, () => this.#records.sessions.endDevice(user, handle, reason));
  }

  /** @type {api.DropInStore['endOtherDevices']} */
  async endOtherDevices(req, options) {
    const reason = reasonIn(options) ?? Reason.OTHER_DEVICES;
    const { user, key, request } = await this.#identify(req);
    if (!idOf(req)) throw new TypeError('endOtherDevices needs a request with a session');
    const count = await request.revoke(user, () => (
      this.#records.sessions.endAll(user, key, request.scope, reason)));
    await request.checkLoginIsKnown(idOf(req), user);
    return count;
  }

  /** @type {api.DropInStore['endAllDevices']} */
  async endAllDevices(who, options) {
    const reason = reasonIn(options);
    const { user, request } = await this.#identify(who);
    const count = await request.revoke(user, () => (
      this.#records.sessions.endAll(user, undefined, request.scope, reason)));
    if (typeof who === 'object') await request.checkLoginIsKnown(idOf(who), user);
    return count;
  }

  /** @type {api.DropInStore['updateAllDevices']} */
  async updateAllDevices(who, set, remove) {
    const { user, request } = await this.#identify(who);
    const codec = this.#records;
    const reserved = [...RESERVED_KEYS, METADATA, codec.impersonator.key];
    const format = { userOf: this.#options.user, reserved, codec };
    const { count, changes } = await updateAll(codec.sessions, format, user, set, remove);
    const req = typeof who === 'object' ? who : request.req;
    const isShown = await this.#showUpdate(req?.session, user, changes);
    for (const read of [...request.reads.values()]) {
      if (read.user !== user || read.actingAs) continue;
      if (isShown) read.fields = withChanges(read.fields, changes);
      // If the request still has the old value of an object, changing a part would undo the update.
      const names = [...changes.keys()]
        .filter((name) => isShown || !/^[[{]/.test(read.fields.get(name) ?? ''));
      await request.allowWriting(read, names);
    }
    return count;
  }

  /**
   * Applies the changes of `updateAllDevices` to the caller's session, and resolves to whether it
   * did: the session must be that user's.
   * @param {any} session @param {string} user @param {import('../core/fields').Changes} changes
   */
  async #showUpdate(session, user, changes) {
    if (!session) return false;
    const fields = this.#records.encode(session);
    const ownUser = await this.#records.userOf(fields);
    if (ownUser !== user) return false;
    const updated = await this.#records.decode(withChanges(fields, changes));
    showChanges(session, changes, updated);
    return true;
  }

  /** @param {any} req */
  async whyEnded(req) {
    const id = this.#unknownIds.get(req.raw ?? req) ?? idOf(req);
    return this.#records.sessions.why(id && keyOf(id));
  }

  /** @type {api.DropInStore['endedDevices']} */
  async endedDevices(who) {
    const { user } = await this.#identify(who);
    return this.#records.sessions.ended(user);
  }

  /**
   * Finds the user of a device call, and the `key` of the request's session if that is the user's.
   * @param {any} who a logged-in request, or a user id
   */
  async #identify(who) {
    if (!this.#records.hasUser) throw new TypeError('the calls for devices need the option `user`');
    if (!who?.headers) return { user: text(who), request: this.#tracker.revoker() };
    const { session } = who;
    const request = this.#tracker.revoker(who);
    if (!session && !request.lastUser && !who.sessionStore) {
      throw new TypeError('the request has no session of this store: pass the id of the user');
    }
    if (session && request.passportLogin === PassportLogin.DELAYED) {
      await promisify(session.save).call(session);
    }
    const id = idOf(who);
    await this.#writing.get(id);
    let user = request.lastUser;
    if (session) user = await this.#records.userOf(this.#records.encode(session));
    const isImpersonated = request.lastLogin.actingAs === user;
    return { user, key: id && !isImpersonated ? keyOf(id) : undefined, request };
  }

  /** @param {Read | undefined} read @param {string} generation */
  async #hasGeneration(read, generation) {
    if (!read?.handle) return false;
    const stored = await this.#records.decode(read.fields);
    return (generationOf(stored) ?? read.id) === generation;
  }

  /** Reads a session, and fails unless it has the generation. @param {string} id
   * @param {string} generation */
  async #requireGeneration(id, generation) {
    const read = await this.#records.load(id);
    const isExpected = await this.#hasGeneration(read, generation);
    if (!isExpected) throw endedOrReplaced();
    return read;
  }

  /**
   * Saves a snapshot of the session's current data.
   * @param {string} id @param {any} session
   * @param {(request: RequestState, read: Read | undefined, write: Write) =>
   *   Promise<Read | undefined>} send
   */
  async #save(id, session, send) {
    const request = this.#tracker.requestOf(session);
    const { read: source, isCopy } = this.#tracker.sourceOf(session);
    const idle = this.#records.lifetime(session, source?.expires ?? request.expires);
    if (!idle) return this.#destroy(id, request);
    const req = reqOf(session);
    const isOwn = Boolean(req);
    if (isOwn && session === req.session) {
      const isSkipped = (seemsPassive(req) && this.#isUnchanged(id, session))
        || delayLogin(request, session);
      if (isSkipped) return this.#inTurn(id, async () => null);
      request.beforeSaves ??= { ...request.reads.get(id) ?? emptyRead(id) };
    }
    unmark(req);
    if (isOwn && this.#options.user) request.sentUser = userIn(session, this.#options.user);
    const fields = this.#records.encode(session, id);
    const meta = () => (req ? this.#records.metaOf(req) : {});
    const findLabel = () => this.#records.labelOf(session, req);
    const write = { session, fields, idle, meta, findLabel, isOwn, isCopy, restarts: false };
    if (source && source.id !== id) request.rememberSource(source);
    return this.#inTurn(id, async () => {
      const read = request.baseOf(id, source);
      if (read?.lacksMeta && req) await completeMeta(this.#records, read, session, req);
      const saved = await send(request, read, write)
        .catch((error) => settleOnFullDisk(request, id, read, write, error));
      request.hasLeftFirstSession ||= write.restarts;
      if (isOwn) checkPassive(request, req, id, session);
      if (saved && req) this.#tracker.setSource(session, request.remember(saved));
      return null;
    });
  }

  /** @param {string} id @param {RequestState} request */
  #destroy(id, request) {
    return this.#inTurn(id, () => request.destroy([id], () => this.#records.destroy(id)));
  }

  /**
   * Runs the writes for one id in call order, even if the caller does not await them.
   * @param {string} id @param {() => Promise<null>} write
   */
  #inTurn(id, write) {
    const earlier = this.#writing.get(id);
    let result;
    if (earlier) result = earlier.then(write);
    else result = write();
    const done = result.catch(() => {}).then(() => {
      if (this.#writing.get(id) === done) this.#writing.delete(id);
    });
    this.#writing.set(id, done);
    return result;
  }
}

module.exports = { DropInStore };
