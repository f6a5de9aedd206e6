// The sockets of ../PROTOCOL.md, with ws and with Socket.IO.
'use strict';
const { promisify } = require('node:util');
const { Server } = require('socket.io');
const { WebSocketServer } = require('ws');

async function converse(store, socket, req) {
  const answer = () => socket.send(JSON.stringify({ user: req.session?.passport?.user ?? null }));
  const watch = await store.closeWith(socket, req);
  const call = (object, name) => promisify(object[name]).call(object);
  const actions = {
    touch: () => watch.touch(),
    async write() {
      await call(req.session, 'reload');
      await call(Object.assign(req.session, { cart: 'socket' }), 'save');
    },
    'end-others': () => store.endOtherDevices(req),
    logout: () => call(req, 'logout'),
  };
  socket.on('message', async (word) => {
    await actions[word]?.();
    answer();
  });
  answer();
}

function serveSockets(server, store, sessions, passport) {
  const io = new Server(server, { destroyUpgrade: false });
  io.engine.use(sessions);
  io.engine.use(passport.initialize());
  store.guard(io);
  io.on('connection', (socket) => converse(store, socket, socket.request));

  const plain = new WebSocketServer({ noServer: true });
  const readSession = store.forSockets(sessions);
  server.on('upgrade', (req, tcp, head) => req.url === '/socket' && readSession(req, {}, () => {
    passport.initialize()(req, {}, () => {});
    plain.handleUpgrade(req, tcp, head, (ws) => converse(store, ws, req));
  }));
}

module.exports = { serveSockets };
