// usage: node redis_sessions.js PORT: answers each line `["method", {options}]` with what that
// method of redis-sessions returns, as JSON. The method `later` moves its clock on by `seconds`.
'use strict';
const readline = require('readline');
const RedisSessions = require('redis-sessions').default;

const sessions = new RedisSessions({ port: Number(process.argv[2]), wipe: 0 });
let now = sessions._now();
sessions._now = () => now;
sessions.later = ({ seconds }) => (now += seconds);

(async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [method, options] = JSON.parse(line);
    console.log(JSON.stringify((await sessions[method](options)) ?? null));
  }
  await sessions.quit();
})();
