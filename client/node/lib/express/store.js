// The store as express-session and applications call it. index.d.ts describes the calls.
'use strict';
const { Store } = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { Sessions } = require('../core/sessions');
const { isOwnId } = require('../ids');
const { CloakroomError, hasCode, record, text } = require('../link');
const { closeWith, stopOnClose } = require('../sockets/close-with');
const { Watcher } = require('../sockets/watcher');
const {
  defaultMeta, hideFalseUser, isExpired, secondsOf, snapshot, userFinder, withExpiry,
} = require('./data');
const { OldKeys } = require('./old-keys');
const { coreOf, setCore, visitOf } = require('./request');
const { Visit } = require('./visit');
const { write } = require('./write');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */

class CloakroomStore extends Store {
  #sessions;
  #watcher;
  /** @type {OldKeys | undefined} */
  #oldKeys;
  /** @type {import('./visit').Site} */
  #site;

  /** @param {api.StoreOptions} options */
  constructor(options) {
    super();
    this.#sessions = new Sessions({
      ...options, lifetime: secondsOf, retire: (id) => this.#oldKeys?.delete(id),
    });
    this.#watcher = new Watcher(this.#sessions, options);
    if (options.takeOver) this.#oldKeys = new OldKeys(options.takeOver, options.client);
    this.#site = {
      userOf: userFinder(options.user),
      meta: options.meta ?? defaultMeta,
      generate() {
        throw new Error('the store is not in use: pass it to express-session as `store`');
      },
    };
  }

  /** @param {any} req */
  #findVisit(req) {
    return visitOf(req)?.site === this.#site ? visitOf(req) : undefined;
  }

  /** @param {any} req */
  #visit(req) {
    const visit = this.#findVisit(req);
    if (!visit) throw new TypeError('the request has no session of this store');
    return visit;
  }

  /** express-session assigns this, and calls it for a request without a session.
   * @param {(req: any) => void} generate */
  set generate(generate) {
    this.#site.generate = generate;
  }

  get generate() {
    return (/** @type {any} */ req) => {
      const visit = this.#findVisit(req);
      if (visit) visit.regenerate().catch(visit.failResponse);
      else new Visit(this.#site, req, this.#sessions.blank()).begin();
    };
  }

  /** @param {any} req @param {Callback} [callback] */
  regenerate(req, callback) {
    const visit = this.#findVisit(req);
    if (visit) answer(visit.regenerate(), callback ?? visit.failResponse);
    else super.regenerate(req, callback);
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const known = this.#findVisit(req);
    const core = coreOf(data) ?? known?.core;
    if (!core) return super.createSession(req, data);
    super.createSession({}, data); // turns `data.cookie` into a Cookie
    return (known ?? new Visit(this.#site, req, core)).load(core, data);
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    return answer(this.#open(sid).then((core) => (
      core.id ? setCore(withExpiry(core.data), core) : null)), callback);
  }

  /** @param {string} id */
  async #open(id) {
    let core = await this.#sessions.open(id);
    if (!core.id && this.#oldKeys && !isOwnId(id)) core = await this.#takeOver(id, this.#oldKeys);
    if (core.id) hideFalseUser(core, this.#site.userOf);
    return core;
  }

  /** @param {string} id @param {OldKeys} oldKeys */
  async #takeOver(id, oldKeys) {
    const hadKey = await oldKeys.move(id, async (data) => {
      const moving = Object.assign(this.#sessions.blank(), { data: snapshot(data) });
      if (!isExpired(data)) await moving.takeOver(this.#site.userOf(data), id, oldKeys.since);
    });
    const core = await this.#sessions.open(id); // also without a key: other workers move it, too
    if (core.id) core.lacksMeta = hadKey;
    else if (hadKey) await oldKeys.delete(id);
    return core;
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const { ending } = this.#site;
    if (ending?.isSaved && ending.req.session === session) return callback?.();
    const visit = this.#findVisit(session.req);
    const isCurrent = visit && session === session.req.session && sid === visit.idToSave(session);
    return answer(isCurrent ? visit.save() : this.#setById(sid, session), callback);
  }

  /** @param {string} sid @param {any} session */
  async #setById(sid, session) {
    const data = snapshot(session);
    const loaded = coreOf(session);
    if (!loaded && this.#findVisit(session.req) && session.id === sid) {
      throw new CloakroomError('NOSESSION the session was destroyed or regenerated');
    }
    const core = loaded?.id === sid ? loaded : await this.#open(sid);
    await write(core, { data, user: this.#site.userOf(data), id: sid });
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    // Loading the request's session has restarted its idle time.
    if (this.#site.ending?.req.sessionID === sid) return callback?.();
    const data = { cookie: session?.cookie };
    if (isExpired(data)) return this.destroy(sid, callback);
    return answer(Object.assign(this.#sessions.blank(), { data }).touch(sid).catch((error) => {
      if (!hasCode(error, 'NOSESSION')) throw error;
    }), callback);
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    const destroying = this.#sessions.destroy(sid);
    // With `unset: 'destroy'`, express-session writes the response without waiting. It stays in the
    // socket's buffer until `res.end`, so that a failed logout cannot look like a success.
    const req = this.#site.ending?.req;
    const socket = req && !req.session && req.httpVersionMajor === 1 ? req.socket : undefined;
    socket?.cork();
    destroying.catch(() => socket?.destroy());
    return answer(destroying, callback);
  }

  /** @param {Callback} [callback] */
  length(callback) {
    const stats = this.#sessions.inNamespace('STATS');
    return answer(stats.then((reply) => Number(record(reply).live)), callback);
  }

  /** @param {Callback} [callback] */
  clear(callback) {
    return answer(this.#sessions.inNamespace('REVOKEALL').then(() => {}), callback);
  }

  /** @type {api.CloakroomStore['increment']} */
  async increment(req, key, by = 1) {
    return this.#visit(req).increment(key, by);
  }

  /** @type {api.CloakroomStore['reauth']} */
  async reauth(req) {
    return this.#visit(req).reauth();
  }

  /** @param {any} who @returns {Promise<{user: string, id?: string}>} */
  async #identify(who) {
    if (typeof who !== 'object') return { user: text(who) };
    const visit = this.#visit(who);
    await visit.saveUser();
    const { user, id } = visit.core;
    // After `req.session.destroy()`, the request still stands for its user.
    return who.session ? { user, id: id || undefined } : { user: visit.lastUser };
  }

  /** @type {api.CloakroomStore['devices']} */
  async devices(who) {
    const { user, id } = await this.#identify(who);
    return this.#sessions.devices(user, id);
  }

  /** @type {api.CloakroomStore['endDevice']} */
  async endDevice(who, handle) {
    return this.#sessions.endDevice((await this.#identify(who)).user, handle);
  }

  /** @type {api.CloakroomStore['endOthers']} */
  async endOthers(req) {
    const { user, id } = await this.#identify(req);
    return this.#sessions.endAll(user, id);
  }

  /** @type {api.CloakroomStore['endAll']} */
  async endAll(who) {
    const { user, id } = await this.#identify(who);
    const count = await this.#sessions.endAll(user);
    if (user && id) {
      const visit = this.#visit(who);
      await visit.destroy().finally(() => visit.clear());
    }
    return count;
  }

  /** @type {api.CloakroomStore['why']} */
  async why(req) {
    return this.#sessions.why(this.#findVisit(req)?.cookieId);
  }

  /** @type {api.CloakroomStore['ended']} */
  async ended(who) {
    return this.#sessions.ended((await this.#identify(who)).user);
  }

  /** @type {api.CloakroomStore['watch']} */
  async watch(req, onEnd) {
    const visit = this.#visit(req);
    await visit.saveUser();
    const watching = this.#watcher.watch(visit.core, onEnd);
    // Socket.IO's first polling request ends long before its socket.
    const { res, _query: isSocketIo } = /** @type {any} */ (req);
    return res?.once && !isSocketIo ? stopOnClose(watching, res, res.destroyed) : watching;
  }

  /** @type {api.CloakroomStore['closeWith']} */
  closeWith(socket, req = /** @type {any} */ (socket)?.request) {
    if (!req) throw new TypeError('closeWith needs the request of a ws socket');
    return closeWith(this.#watcher, socket, this.#findVisit(req)?.core);
  }
}

module.exports = { CloakroomStore };
