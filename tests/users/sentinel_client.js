// usage: sentinel_client.js SENTINEL_PORT NAME PASSWORD
// Writes to the primary that the Sentinel names, until a key says that it is the new one.
const Redis = require("ioredis");

const [port, name, password] = process.argv.slice(2);
const redis = new Redis({
  sentinels: [{ host: "127.0.0.1", port: Number(port) }],
  name,
  password,
  maxRetriesPerRequest: null,
});
redis.on("error", () => {}); // connections fail while there is no primary

(async () => {
  while (!(await redis.exists("promoted"))) await redis.incr("visits");
  await redis.set("ioredis", "found it");
  redis.disconnect();
})();
