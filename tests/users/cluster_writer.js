// Writes numbers to 64 keys through ioredis, and prints each one that is answered.
// See cluster_test.py.
const Redis = require("ioredis");

const [mode, key, ...ports] = process.argv.slice(2);
const client =
  mode === "aware"
    ? new Redis.Cluster(ports.map((port) => ({ host: "127.0.0.1", port })))
    : new Redis(ports[0], "127.0.0.1");
client.on("error", () => {}); // it connects again by itself

async function write() {
  for (let number = 1; ; ++number) {
    try {
      await client.set(`${key}:${number % 64}`, number);
      // Only the connection that has written can wait for its replicas.
      if (mode !== "aware" && (await client.wait(1, 1000)) === 0) continue;
      console.log(number);
    } catch (error) {
      console.log(`error ${error.message}`);
    }
  }
}

write();
