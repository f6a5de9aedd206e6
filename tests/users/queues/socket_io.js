// usage: node socket_io.js PORT PORT: two Socket.IO servers with the streams adapter, each on its
// own port of the store. A browser is connected to the second. Each input line is a call in JSON.
const { once } = require("node:events");
const http = require("node:http");
const readline = require("node:readline");
const { createAdapter } = require("@socket.io/redis-streams-adapter");
const Redis = require("ioredis");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");

async function start(port) {
  const web = http.createServer().listen(0, "127.0.0.1");
  await once(web, "listening");
  const adapter = createAdapter(new Redis(Number(port), "127.0.0.1"), { blockTimeInMs: 600_000 });
  return new Server(web, { adapter, connectionStateRecovery: {} });
}

async function main() {
  const [first, second] = await Promise.all(process.argv.slice(2).map(start));
  const browser = io(`http://127.0.0.1:${second.httpServer.address().port}`, {
    autoConnect: false, reconnection: false, transports: ["websocket"],
  });
  const received = [];
  browser.on("news", (number) => received.push(number));
  const calls = {
    connect: () => once(browser.connect(), "connect").then(() => browser.recovered),
    drop: () => browser.io.engine.close() && null,
    broadcast: (number) => first.emit("news", number),
    received: () => received,
    sockets: async () => (await first.fetchSockets()).length,
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...values] = JSON.parse(line);
    console.log(JSON.stringify(await calls[name](...values)));
  }
}

main();
