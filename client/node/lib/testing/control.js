// The connection that controls a test server. The package depends on no Redis client, and these
// commands reply only with a status, an error or a string.
'use strict';
const net = require('node:net');

const TIMEOUT_MS = 10000;

/**
 * Parses a server URL. The error omits the URL, which may contain a password.
 * @param {string} url
 */
function parse(url) {
  try {
    const parsed = new URL(url);
    if (/^rediss?:$/.test(parsed.protocol) && parsed.hostname) return parsed;
  } catch { /* An invalid URL is reported below. */ }
  throw new Error('CLOAKROOM_TEST_URLS must hold URLs such as redis://127.0.0.1:6379');
}

class Control {
  #socket;
  #received = '';
  /** @type {{resolve: (reply: string) => void, reject: (error: Error) => void}[]} */
  #waiting = [];
  /** @type {Error | undefined} */
  #failure;

  /** @param {string} url */
  static async open(url) {
    const control = new Control(url);
    const { username, password } = parse(url);
    if (username || password) {
      await control.send('AUTH', ...[username || 'default', password].map(decodeURIComponent));
    }
    return control;
  }

  /** @param {string} url */
  constructor(url) {
    const { protocol, hostname, port } = parse(url);
    const place = { host: hostname.replace(/^\[|]$/g, ''), port: Number(port || 6379) };
    this.url = url;
    this.address = `${hostname}:${place.port}`;
    /** @type {net.Socket} */
    const socket = protocol === 'rediss:' ? require('node:tls').connect(place) : net.connect(place);
    this.#socket = socket.setEncoding('latin1').setTimeout(TIMEOUT_MS)
      .on('data', (text) => this.#receive(String(text)))
      .on('timeout', () => {
        if (this.#waiting.length) this.close(`no reply in ${TIMEOUT_MS} ms`);
      })
      .on('error', (error) => this.close(error.message || Object(error).code))
      .on('close', () => this.close());
  }

  /** @param {...string} args @returns {Promise<string>} */
  async send(...args) {
    if (this.#failure) throw this.#failure;
    const strings = args.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`);
    this.#socket.write(`*${args.length}\r\n${strings.join('')}`);
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  close(reason = 'the connection has closed') {
    this.#failure ??= new Error(`cannot reach the test server at ${this.address}: ${reason}`);
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure);
    this.#socket.destroy();
  }

  /** @param {string} text */
  #receive(text) {
    this.#received += text;
    for (;;) {
      const header = /^(.)(.*)\r\n/.exec(this.#received);
      if (!header) return;
      const [{ length }, type, line] = header;
      const end = type === '$' ? length + (Math.max(Number(line), 0) || 0) + 2 : length;
      if (this.#received.length < end) return;
      const call = this.#waiting.shift();
      if (type === '-') call?.reject(new Error(`the test server at ${this.address} says: ${line}`));
      else call?.resolve(type === '$' ? this.#received.slice(length, end - 2) : line);
      this.#received = this.#received.slice(end);
    }
  }
}

module.exports = { Control };
