// The end of an ordinary Express request: one that keeps the session which it has loaded, its user
// and its id. `createSession` in store.js begins it. Any other call of the store takes the long way
// through save.js, and so does the rest of that request: see `ordinary` in request-state.js.
'use strict';
const { applyChanges } = require('../core/fields');
const { seemsPassive, wasMarked } = require('../express/passive');
const { settleOnFullDisk } = require('./full-disk');
const { checkPassive } = require('./passive');
const { changesBetween, changesTo, generationOf, isQuiet, recordSave } = require('./records');
const { PassportLogin } = require('./request-state');

/** @import { Read, Records } from './records' */
/** @import { RequestState } from './request-state' */

class OrdinaryRequest {
  #request;
  #read;

  /** @param {RequestState} request @param {Read} read */
  constructor(request, read) {
    this.#request = request;
    this.#read = read;
    this.session = request.req.session;
  }

  /**
   * Whether a request that has loaded this session begins as an ordinary one.
   * @param {Records} records @param {Read} read @param {any} data
   */
  static canBegin(records, read, data) {
    return records.followsCookie && records.isPlain(read.fields) && !generationOf(data)
      && !read.isNew && !read.lacksMeta && read.marker === undefined;
  }

  /** Whether it still is one, when it saves or touches a session. @param {string} id
   * @param {any} session */
  covers(id, session) {
    const { hasBegunLogin, passportLogin, req } = this.#request;
    return id === this.#read.id && session === this.session && session === req.session
      && !hasBegunLogin && passportLogin === PassportLogin.NONE
      && !wasMarked(req) && !seemsPassive(req);
  }

  get #idle() {
    return this.#request.records.lifetime(this.session, this.#read.expires);
  }

  /** Whether a page that has changed nothing must extend the session. */
  needsTouch() {
    return !isQuiet(this.#read, this.#idle);
  }

  /**
   * Sends the keys that the page has changed. Returns no promise if that needs more than a merge.
   * Either way, the request is no ordinary one afterwards.
   */
  save() {
    const [request, read, idle] = [this.#request, this.#read, this.#idle];
    const { records } = request;
    request.ordinary = undefined;
    try {
      const fields = records.encode(this.session);
      if (!idle || !records.isPlain(fields)) return undefined;
      const changes = changesBetween(read.fields, fields);
      // The user is found in the data as the next request will see them.
      const data = applyChanges({ ...this.session }, changes);
      const keepsLogin = records.userIn(data) === read.user
        && records.impersonator.markerIn(data) === undefined;
      return keepsLogin ? this.#send(idle, fields, changesTo(read, fields, changes)) : undefined;
    } catch {
      return undefined; // The long way will report the error.
    }
  }

  /**
   * The server drops the save if the session has ended, as it does those of save.js.
   * @param {number} idle @param {Read['fields']} fields @param {import('../link').Arg[]} options
   */
  async #send(idle, fields, options) {
    const [request, read, { session }] = [this.#request, this.#read, this];
    const { id, seen, user } = read;
    request.beforeSaves ??= { ...read };
    request.sentUser = user;
    try {
      const handle = await request.records.save(id, idle, options, user ? { seen } : undefined);
      if (handle) recordSave(read, fields);
    } catch (error) {
      await settleOnFullDisk(request, id, read, { isOwn: true, session }, error);
    }
    checkPassive(request, request.req, id, session); // A mark may have come during the save.
    return null;
  }
}

module.exports = { OrdinaryRequest };
