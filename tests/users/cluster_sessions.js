// Sends each line, a JSON list of commands, through the cluster mode of ioredis: one command by
// itself, several in a pipeline. See cluster_sessions_test.py.
const readline = require("node:readline");
const Redis = require("ioredis");

const cluster = new Redis.Cluster([{ host: "127.0.0.1", port: process.argv[2] }]);

async function send(commands) {
  if (commands.length === 1) return [await cluster.call(...commands[0])];
  const replies = await cluster.pipeline(commands.map((words) => ["call", ...words])).exec();
  return replies.map(([error, reply]) => error?.message ?? reply);
}

readline.createInterface(process.stdin).on("line", async (line) => {
  console.log(JSON.stringify(await send(JSON.parse(line)).catch((error) => [error.message])));
});
