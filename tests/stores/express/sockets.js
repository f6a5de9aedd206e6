// The sockets of ../CONTRACT.md, with ws and with Socket.IO.
'use strict';
const { Server } = require('socket.io');
const { WebSocketServer } = require('ws');

async function converse(socket, req, watching) {
  const answer = () => socket.send(JSON.stringify({ user: req.session.passport?.user ?? null }));
  const watch = await watching;
  socket.on('message', async (word) => {
    if (String(word) === 'touch') await watch.touch();
    answer();
  });
  answer();
}

function serveSockets(server, store, sessions) {
  const io = new Server(server, { destroyUpgrade: false });
  io.engine.use(sessions);
  io.on('connection', (socket) => converse(socket, socket.request, store.closeWith(socket)));

  const plain = new WebSocketServer({ noServer: true });
  server.on('upgrade', (req, tcp, head) => req.url === '/socket' && sessions(req, {}, (error) => {
    if (error) tcp.destroy();
    else plain.handleUpgrade(req, tcp, head, (ws) => converse(ws, req, store.closeWith(ws, req)));
  }));
}

module.exports = { serveSockets };
