// Writes numbers to 64 keys through ioredis, and prints each acknowledged number. See
// cluster_test.py.
const Redis = require("ioredis");

const [mode, key, ...ports] = process.argv.slice(2);
const client =
  mode === "aware"
    ? new Redis.Cluster(ports.map((port) => ({ host: "127.0.0.1", port })))
    : new Redis(ports[0], "127.0.0.1");
client.on("error", () => {}); // ioredis reconnects automatically

async function write() {
  for (let number = 1; ; ++number) {
    try {
      await client.set(`${key}:${number % 64}`, number);
      // WAIT only covers the writes of its own connection.
      if (mode !== "aware" && (await client.wait(1, 1000)) === 0) continue;
      console.log(number);
    } catch (error) {
      console.log(`error ${error.message}`);
    }
  }
}

write();
