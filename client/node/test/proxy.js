// A proxy in front of the server that corrupts the reply to one command.
'use strict';
const { once } = require('node:events');
const net = require('node:net');

class FaultProxy {
  /** The names of all commands that the proxy has seen. */
  commands = [];
  #plan;

  /** Runs `fault(socket, reply)` instead of forwarding the next reply to `name`, then resolves. */
  spoil(name, fault) {
    return new Promise((resolve) => { this.#plan = { name, fault, resolve }; });
  }

  async listen(t, port) {
    const server = net.createServer((client) => {
      const store = net.connect(port, '127.0.0.1');
      let due;
      client.on('data', (bytes) => {
        const names = [...String(bytes).matchAll(/\*\d+\r\n\$\d+\r\n(\S+)/g)].map((all) => all[1]);
        this.commands.push(...names);
        if (names.includes(this.#plan?.name)) [due, this.#plan] = [this.#plan];
        store.write(bytes);
      });
      store.on('data', (bytes) => {
        if (due) due.resolve(due.fault(client, bytes));
        else client.write(bytes);
        due = undefined;
      });
      for (const [one, other] of [[client, store], [store, client]]) {
        one.setNoDelay().on('error', () => {}).on('close', () => other.destroy());
      }
    }).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    return server.address().port;
  }
}

const cut = (socket, reply) => void socket.end(reply.subarray(0, -3));
const swallow = () => {};
const refuse = (error) => (socket) => void socket.write(`-${error}\r\n`);

module.exports = { FaultProxy, cut, refuse, swallow };
