// usage: node bullmq.js PORT worker|client: BullMQ, with the protocol of ../queues_test.py.
const { once } = require("node:events");
const net = require("node:net");
const readline = require("node:readline");
const { Queue, QueueEvents, Worker } = require("bullmq");

const [port, role] = process.argv.slice(2);
const { QUEUE_ACCOUNT: username, QUEUE_IMPATIENT: impatient } = process.env;
const login = username ? { username, password: "secret" } : {};
const connection = { host: "127.0.0.1", port: Number(port), ...login };
const options = { connection, prefix: "{jobs}" };
const haste = impatient ? { lockDuration: 2000, stalledInterval: 500 } : {};

async function square({ data: [number, gate] }) {
  if (gate) await once(net.connect(gate, "127.0.0.1").resume(), "close").catch(() => {});
  return number * number;
}

async function client() {
  const queue = new Queue("squares", options);
  const events = new QueueEvents("squares", { ...options, lastEventId: "0" });
  const results = new Map();
  events.on("completed", ({ jobId, returnvalue }) => results.set(jobId, returnvalue));
  const calls = {
    add: async (...data) => (await queue.add("square", data)).id,
    workers: async () => (await queue.getWorkers()).length,
    async result(id) {
      while (!results.has(id)) await new Promise((resolve) => events.once("completed", resolve));
      return results.get(id);
    },
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...values] = JSON.parse(line);
    const answer = await calls[name](...values).catch((error) => ({ error: error.message }));
    console.log(JSON.stringify(answer));
  }
}

if (role === "worker") new Worker("squares", square, { ...options, ...haste });
else client();
