// `node tls_client.js PORT CA CERT KEY`: stores a value over TLS with ioredis, and prints it.
const fs = require('fs');
const Redis = require('ioredis');

const [port, ca, cert, key] = process.argv.slice(2);
const client = new Redis({
  host: '127.0.0.1',
  port: Number(port),
  tls: { ca: fs.readFileSync(ca), cert: fs.readFileSync(cert), key: fs.readFileSync(key) },
});

client.set('of', 'ioredis')
  .then(() => client.get('of'))
  .then((value) => console.log(value))
  .finally(() => client.quit());
