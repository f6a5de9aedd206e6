// The drop-in store's public API for express-session, @fastify/session and applications. index.d.ts
// documents the methods.
'use strict';
const { EventEmitter } = require('node:events');
const { answer } = require('../answer');
const { monotonicNow } = require('../clock');
const { withChanges } = require('../core/fields');
const { beginLogin, runningScope } = require('../core/scope');
const { showChanges, updateAll } = require('../core/update');
const { refuseDeviceOptions } = require('../device');
const { RESERVED_KEYS, defaultMeta, withExpiry } = require('../express/data');
const { counted, record, text } = require('../link');
const { addOlderNames } = require('../older-names');
const { warnIfOld } = require('../versions');
const { keepAlive } = require('./keep-alive');
const { Origins, reqOf } = require('./origins');
const { METADATA, Records, generationOf, keyOf, nothing } = require('./records');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Read } from './records' */
/** @import { Request, Write } from './request' */

/** The base class. A Fastify site may not have express-session installed. @type {any} */
let Store = EventEmitter;
try {
  ({ Store } = /** @type {any} */ (require('express-session')));
} catch (error) {
  if (/** @type {any} */ (error).code !== 'MODULE_NOT_FOUND') throw error;
}

const OPTIONS = ['client', 'namespace', 'user', 'meta', 'warn', 'takeOver', 'ttl', 'disableTTL',
  'disableTouch', 'serializer', 'bindToDevice', 'recordAddresses'];
/**
 * The connect-redis options that have no effect, each with the reason.
 * @type {Record<string, string | undefined>}
 */
const IGNORED = {
  prefix: 'sessions are not keys, so give each application its own `namespace`',
  scanCount: '`length` and `clear` need no scan',
};

/** @param {api.DropInOptions} options */
function warnOfIgnored({ warn = console.warn, ...options }) {
  const usesPrefix = options.takeOver && !('prefix' in options.takeOver);
  for (const [name, value] of Object.entries(options)) {
    const applies = OPTIONS.includes(name) || (name === 'prefix' && usesPrefix);
    if (applies || value === undefined) continue;
    warn(`cloakroom-session: DropInStore ignores the option \`${name}\`: `
      + (IGNORED[name] ?? 'it is unknown. Settings of the connection belong to the client'));
  }
}

class DropInStore extends Store {
  #options;
  #records;
  #origins;
  /** The latest pending write for each session id. @type {Map<string, Promise<unknown>>} */
  #writing = new Map();
  /** @type {((req: any) => void) | undefined} */
  #generate;

  /** @param {api.DropInOptions} options */
  constructor(options) {
    super();
    for (const name of /** @type {const} */ (['user', 'meta', 'warn'])) {
      if (options[name] !== undefined && typeof options[name] !== 'function') {
        throw new TypeError(`the option \`${name}\` must be a function`);
      }
    }
    if ('takeover' in options) throw new TypeError('the option `takeover` is spelled `takeOver`');
    refuseDeviceOptions('DropInStore', options);
    warnOfIgnored(options);
    warnIfOld('express', options.warn);
    warnIfOld('express-session', options.warn);
    warnIfOld('@fastify/session', options.warn);
    this.#options = options;
    this.#records = new Records(options);
    this.#origins = new Origins(this.#records);
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    const id = String(sid);
    const getting = async () => {
      if (this.#writing.has(id)) await this.#writing.get(id);
      const read = await this.#records.load(id);
      const session = read.handle ? await this.#records.decode(read.fields) : null;
      if (session?.[METADATA] && !generationOf(session)) session[METADATA] = { generation: id };
      if (read.isManaged && !('expires' in Object(session.cookie))) withExpiry(session);
      if (session?.cookie?.expires) read.expires = Number(new Date(session.cookie.expires));
      this.#origins.tieWithParts(session, read);
      return session;
    };
    return answer(getting(), callback && ((error, session) => {
      const read = generationOf(session) && this.#origins.sourceOf(session).read;
      if (!read) return callback(error, session);
      this.#keepAlive(read, runningScope()?.res, false);
      this.#origins.run(session, read, () => callback(error, session));
    }));
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const [id, generation] = [String(sid), generationOf(session)];
    return answer(this.#save(id, session, async (request, read, write) => {
      const restarts = generation !== undefined && !await this.#hasGeneration(read, generation);
      return request.write(id, read, { ...write, restarts });
    }), callback);
  }

  /** @param {string} sid @param {string} expected @param {any} session
   * @param {Callback} [callback] */
  compareAndSet(sid, expected, session, callback) {
    const id = String(sid);
    const isExpected = (/** @type {Read=} */ read) => this.#hasGeneration(read, expected);
    return answer(this.#save(id, session, async (request, known, write) => {
      // A new @fastify/session generation starts a new session, with a new handle.
      const restarts = (generationOf(session) ?? id) !== expected;
      const read = await isExpected(known) ? known : await this.#records.load(id);
      if (await isExpected(read)) {
        const saved = await request.write(id, read, { ...write, restarts });
        if (saved || (!restarts && await isExpected(await this.#records.load(id)))) return saved;
      }
      throw Object.assign(new Error('the session has ended or was replaced'), { code: 'ENOENT' });
    }), callback);
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    const [id, request] = [String(sid), this.#origins.requestOf(session)];
    const touching = async () => {
      if (this.#options.disableTouch || this.#options.disableTTL) return null;
      const source = this.#origins.sourceOf(session).read;
      const idle = this.#records.lifetime(session, source?.expires);
      if (!idle) return this.#destroy(id, request);
      if (this.#writing.has(id)) await this.#writing.get(id);
      const read = request.baseOf(id, source) ?? await this.#records.load(id);
      const isQuiet = idle === read.idle && monotonicNow() < Number(read.quietUntil);
      if (!read.handle || isQuiet) return null;
      read.idle = undefined;
      await this.#records.save(id, idle, ['IFHANDLE', read.handle]);
      return null;
    };
    return answer(touching(), callback);
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    return answer(this.#destroy(String(sid), this.#origins.requestOf()), callback);
  }

  /** @param {Callback} [callback] */
  length(callback) {
    const counting = Promise.all(this.#writing.values())
      .then(() => this.#records.sessions.inNamespace('STATS'));
    return answer(counting.then((reply) => Number(record(reply).live)), callback);
  }

  /** @param {Callback} [callback] */
  clear(callback) {
    const request = this.#origins.requestOf();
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
      const [request, unknownId] = [this.#origins.enter(req), req.sessionID];
      this.#generate?.(req);
      if (req.sessionID === unknownId) request.remember(nothing(unknownId));
    };
  }

  /** @param {any} req @param {Callback} callback */
  regenerate(req, callback) {
    answer(this.#destroy(String(req.sessionID), this.#origins.enter(req)), (error) => {
      this.generate(req);
      callback(error);
    });
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const { read } = this.#origins.sourceOf(data);
    const session = super.createSession(req, data);
    // `store.load` passes a fake request without headers.
    const own = read && req.headers && this.#origins.load(req, read);
    if (read) this.#origins.tie(session, own || read);
    if (own) this.#keepAlive(own, req.res ?? runningScope()?.res, !this.#options.disableTouch);
    return session;
  }

  /** @param {Read} read @param {any} res @param {boolean} touches */
  #keepAlive(read, res, touches) {
    if (!this.#options.disableTTL) keepAlive(this.#records, read, res, touches);
  }

  /** @type {api.DropInStore['beginLogin']} */
  beginLogin(req) {
    beginLogin(this.#origins.revoker(req).scope);
  }

  /** @type {api.DropInStore['devices']} */
  async devices(who) {
    const { user, key } = await this.#identify(who);
    return this.#records.sessions.devices(user, key);
  }

  /** @type {api.DropInStore['endDevice']} */
  async endDevice(who, handle) {
    const { user, request } = await this.#identify(who);
    return request.revoke(user, () => this.#records.sessions.endDevice(user, handle));
  }

  /** @type {api.DropInStore['endOtherDevices']} */
  async endOtherDevices(req) {
    const { user, key, request } = await this.#identify(req);
    if (!key) throw new TypeError('endOtherDevices needs a request with a session');
    return request.revoke(user, () => this.#records.sessions.endAll(user, key, request.scope));
  }

  /** @type {api.DropInStore['endAllDevices']} */
  async endAllDevices(who) {
    const { user, request } = await this.#identify(who);
    return request.revoke(user, () => (
      this.#records.sessions.endAll(user, undefined, request.scope)));
  }

  /** @type {api.DropInStore['updateAllDevices']} */
  async updateAllDevices(who, set, remove) {
    const [{ user, request }, codec] = [await this.#identify(who), this.#records];
    const format = { userOf: this.#options.user, reserved: [...RESERVED_KEYS, METADATA], codec };
    const { count, changes } = await updateAll(codec.sessions, format, user, set, remove);
    const req = typeof who === 'object' ? who : request.req;
    const fields = req?.session && codec.encode(req.session);
    const isShown = fields && await codec.userOf(fields) === user;
    if (isShown) {
      showChanges(req.session, changes, await codec.decode(withChanges(fields, changes)));
    }
    for (const read of [...request.reads.values()].filter((each) => each.user === user)) {
      if (isShown) read.fields = withChanges(read.fields, changes);
      // If the request still has the old value of an object, changing a part would undo the update.
      const names = [...changes.keys()]
        .filter((name) => isShown || !/^[[{]/.test(read.fields.get(name) ?? ''));
      await request.release(read, names);
    }
    return count;
  }

  /** @type {api.DropInStore['endedDevices']} */
  async endedDevices(who) {
    return this.#records.sessions.ended((await this.#identify(who)).user);
  }

  /** @param {any} who a logged-in request, or a user id */
  async #identify(who) {
    if (!this.#records.hasUser) throw new TypeError('the calls for devices need the option `user`');
    if (!who?.headers) return { user: text(who), request: this.#origins.revoker() };
    const [{ session }, request] = [who, this.#origins.revoker(who)];
    if (!session && !request.lastUser && !who.sessionStore) {
      throw new TypeError('the request has no session of this store: pass the id of the user');
    }
    const id = session?.sessionStoreId ?? who.sessionID;
    await this.#writing.get(id);
    const fields = session && this.#records.encode(session);
    const user = fields ? await this.#records.userOf(fields) : request.lastUser;
    return { user, key: id && keyOf(id), request };
  }

  /** @param {Read | undefined} read @param {string} generation */
  async #hasGeneration(read, generation) {
    if (!read?.handle) return false;
    return (generationOf(await this.#records.decode(read.fields)) ?? read.id) === generation;
  }

  /**
   * Saves a snapshot of the session's current data.
   * @param {string} id @param {any} session
   * @param {(request: Request, read: Read | undefined, write: Write) => Promise<Read | undefined>}
   *   send
   */
  async #save(id, session, send) {
    const request = this.#origins.requestOf(session);
    const { read: source, isCopy } = this.#origins.sourceOf(session);
    const idle = this.#records.lifetime(session, source?.expires ?? request.expires);
    if (!idle) return this.#destroy(id, request);
    const req = reqOf(session);
    const meta = () => counted('META', /** @type {string[][]} */ (
      Object.entries(req ? (this.#options.meta ?? defaultMeta)(req) : {}).filter(([, v]) => v)));
    // Workers running version 0.4.0 need the session id in @fastify/session's metadata to merge
    // changes, so keep the id if the stored metadata already contain it.
    const keepsId = request.reads.get(id)?.fields.get(METADATA)?.includes(JSON.stringify(id));
    const fields = this.#records.encode(session, keepsId ? undefined : id);
    const write = { fields, idle, meta, isOwn: Boolean(req), isCopy };
    const isCarried = source && source.id !== id && !request.hasForgotten(source);
    if (isCarried && !request.reads.has(source.id)) request.remember(source);
    return this.#inTurn(id, async () => {
      const saved = await send(request, request.baseOf(id, source), write);
      if (saved && req) this.#origins.tie(session, request.remember(saved));
      return null;
    });
  }

  /** @param {string} id @param {Request} request */
  #destroy(id, request) {
    return this.#inTurn(id, () => request.destroy([id], () => this.#records.destroy(id)));
  }

  /**
   * Runs the writes for one id in call order, even if the caller does not await them.
   * @param {string} id @param {() => Promise<null>} write
   */
  #inTurn(id, write) {
    const result = this.#writing.get(id)?.then(write) ?? write();
    const done = result.catch(() => {}).then(() => {
      if (this.#writing.get(id) === done) this.#writing.delete(id);
    });
    this.#writing.set(id, done);
    return result;
  }
}

addOlderNames(DropInStore);

module.exports = { DropInStore };
