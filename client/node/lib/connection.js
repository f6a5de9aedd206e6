// All requests share one connection, and clients match replies to commands by position. If a reply
// goes missing, for example in a proxy, each later one reaches the wrong caller. So a reply is
// passed on only when it is known to be the right one:
//   - the caller recognizes it, or
//   - all commands have been answered, or
//   - the reply to a later ECHO has arrived at the expected position.
'use strict';
const { randomUUID } = require('node:crypto');
const { isErrorReply } = require('./clients');
const { clearInterval, clearTimeout, setInterval, setTimeout } = require('./clock');
const { isTimeout } = require('./faults');

/** @import { Driver } from './clients' */
/**
 * @typedef {(reply: any) => boolean | undefined} Recognize Whether a reply belongs to its command,
 *     or undefined if that is unknown.
 */
/**
 * @typedef {object} Call
 * @property {(error: unknown) => void} reject
 * @property {() => void} [deliver] delivers the reply to the caller
 * @property {boolean} [needsEcho] whether the reply is suspicious, so that an ECHO must verify the
 *   reply order
 */

// How long an unconfirmed reply waits for later replies before an ECHO checks the order.
const ECHO_AFTER_MS = 5;
// How long a command waits in a cluster before its primary is suspected to have failed.
const SUSPECT_AFTER_MS = 500;

class Connection {
  #driver;
  /** @type {Set<Call>} */
  #unanswered = new Set();
  /** @type {Set<Call>} */
  #unconfirmed = new Set();
  /** @type {NodeJS.Timeout | undefined} */
  #echoTimer;

  /** @param {Driver} driver */
  constructor(driver) {
    this.#driver = driver;
    driver.onBreak?.((error) => this.#failAll(error));
  }

  /** @param {string | undefined} key @param {string[]} args @param {Recognize} [recognize]
   * @returns {Promise<any>} */
  send(key, args, recognize) {
    const { send, abandon, findPrimaries, timeoutMs } = this.#driver;
    const sent = send(key, args);
    if (findPrimaries) return watchInCluster(sent, args[0], findPrimaries, timeoutMs);
    if (!abandon) return sent;
    return new Promise((resolve, reject) => {
      const call = { reject };
      this.#unanswered.add(call);
      const timeOut = () => this.#fail(call, new Error(`${args[0]} timed out`));
      /** @type {NodeJS.Timeout | undefined} */
      let timer;
      if (timeoutMs) timer = setTimeout(timeOut, timeoutMs);
      sent.then((reply) => {
        clearTimeout(timer);
        this.#receive(call, () => resolve(reply), recognize?.(reply));
      }, (error) => {
        clearTimeout(timer);
        if (isErrorReply(error)) this.#receive(call, () => reject(error), recognize?.(error));
        else this.#fail(call, error);
      });
    });
  }

  /** @param {Call} call @param {() => void} deliver @param {boolean} [isRecognized] */
  #receive(call, deliver, isRecognized) {
    const wasWaiting = this.#unanswered.delete(call);
    if (!wasWaiting) return;
    const isLast = this.#unanswered.size === 0;
    if (isRecognized || isLast) {
      deliver();
    } else {
      call.deliver = deliver;
      call.needsEcho = isRecognized === false;
      this.#unconfirmed.add(call);
    }
    if (!this.#unconfirmed.size) return;
    // A reply that does not seem to match its command waits until an ECHO verifies the order. If
    // a reply was lost, this one may belong to a command that the application sent itself.
    if (isLast) this.#confirm([...this.#unconfirmed].filter((each) => !each.needsEcho));
    if (!this.#echoTimer) this.#echoTimer = setTimeout(() => this.#echo(), ECHO_AFTER_MS);
  }

  /** @param {Call[]} calls */
  #confirm(calls) {
    for (const call of calls) {
      const wasWaiting = this.#unconfirmed.delete(call);
      if (wasWaiting) call.deliver?.();
    }
  }

  #echo() {
    this.#echoTimer = undefined;
    const calls = [...this.#unconfirmed];
    if (!calls.length) return;
    const nonce = randomUUID();
    this.send(undefined, ['ECHO', nonce], (reply) => {
      // A permission error that names ECHO also proves that replies arrive in the right order.
      if (reply === nonce || /'echo'/i.test(reply?.message)) this.#confirm(calls);
      else this.#reset(new Error('a reply from the server is missing'));
      return true;
    }).catch(() => {}); // Ignore the error: #fail has already rejected the pending calls.
  }

  /** @param {Call} call @param {any} error */
  #fail(call, error) {
    const wasWaiting = this.#unanswered.delete(call);
    if (!wasWaiting) return;
    call.reject(error);
    if (isTimeout(error)) this.#reset(error);
    else rejectAll(this.#unconfirmed, error);
  }

  /** @param {Error} error */
  #reset(error) {
    this.#failAll(error);
    this.#driver.abandon?.();
  }

  /** @param {Error} error */
  #failAll(error) {
    rejectAll(this.#unconfirmed, error);
    rejectAll(this.#unanswered, error);
  }
}

/**
 * Limits the wait for a cluster-aware client's reply, and looks for a new primary while the reply
 * is late, or if it is lost. A primary that is only busy keeps its connection.
 * @param {Promise<any>} sent @param {string} name
 * @param {() => void} findPrimaries @param {number} [timeoutMs]
 */
function watchInCluster(sent, name, findPrimaries, timeoutMs) {
  return new Promise((resolve, reject) => {
    const suspicion = setInterval(findPrimaries, SUSPECT_AFTER_MS);
    const timer = timeoutMs ? setTimeout(() => fail(new Error(`${name} timed out`)), timeoutMs)
      : undefined;
    function stopTimers() {
      clearInterval(suspicion);
      clearTimeout(timer);
    }
    /** @param {unknown} error */
    function fail(error) {
      stopTimers();
      if (!isErrorReply(error)) findPrimaries();
      reject(error);
    }
    sent.then((reply) => {
      stopTimers();
      resolve(reply);
    }, fail);
  });
}

/** @param {Set<Call>} calls @param {unknown} error */
function rejectAll(calls, error) {
  for (const call of calls) call.reject(error);
  calls.clear();
}

module.exports = { Connection };
