// A separate connection for commands that would otherwise delay the application's requests. It runs
// one command at a time, and is replaced after any failure but an error reply.
'use strict';
const { duplicate, isErrorReply, isOpen } = require('../clients');
const { clearTimeout, setTimeout } = require('../clock');
const { close } = require('../spare');

class SideConnection {
  #given;
  #timeoutMs;
  /**
   * The current connection. `close` replaces this object, so that a pending connect notices.
   * @type {{copy?: any}}
   */
  #current = {};

  /** @param {unknown} client the application's client @param {number} timeoutMs */
  constructor(client, timeoutMs) {
    this.#given = client;
    this.#timeoutMs = timeoutMs;
  }

  get #client() {
    return typeof this.#given === 'function' ? this.#given() : this.#given;
  }

  get isOpen() {
    return Boolean(this.#current.copy) && isOpen(this.#current.copy) && isOpen(this.#client);
  }

  /** @param {(copy: any) => Promise<any>} command */
  async run(command) {
    let timer;
    const timeout = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error('timed out')), this.#timeoutMs).unref();
    });
    try {
      return await Promise.race([this.#connect().then(command), timeout]);
    } catch (error) {
      if (!isErrorReply(error)) this.close();
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  close() {
    if (this.#current.copy) close(this.#current.copy);
    this.#current = {};
  }

  async #connect() {
    if (this.isOpen) return this.#current.copy;
    this.close();
    if (!isOpen(this.#client)) throw new Error('the client is closed');
    const attempt = this.#current;
    const copy = await duplicate(this.#client);
    copy.on('error', () => {});
    attempt.copy = copy;
    try {
      await copy.connect();
      if (attempt !== this.#current) throw new Error('the connection has closed');
      return copy;
    } catch (error) {
      close(copy);
      throw error;
    }
  }
}

module.exports = { SideConnection };
