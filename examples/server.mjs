// An HTTP server that gets its configuration from reader.mjs. It listens at HOST and PORT.
import { createServer } from 'node:http';
import { ConfigReader } from './reader.mjs';

let poolSize = 0;

/**
 * Checks everything first, and then switches to the new values in one step.
 * @param {any} config
 */
async function apply(config) {
  const size = config['pool-size'];
  if (!Number.isInteger(size) || size < 1) {
    throw new Error('pool-size must be a positive integer');
  }
  poolSize = size;
  console.log(`pool size is ${size}`);
}

const reader = new ConfigReader('pay', 'live', 'app.yaml', apply);
reader.start();

const server = createServer((request, response) => {
  if (!reader.ready) {
    response.writeHead(503).end('no configuration yet\n');
  } else if (request.url === '/readyz') {
    response.end('ok\n');
  } else {
    response.end(`pool size is ${poolSize}\n`);
  }
});
server.listen(Number(process.env.PORT || 8080), process.env.HOST);

// The process ends by itself when the reader has left and the running requests have finished.
for (const signal of ['SIGTERM', 'SIGINT']) {
  process.once(signal, async () => {
    await reader.stop();
    server.close(() => process.disconnect?.()); // A worker of node:cluster must also leave its primary.
  });
}
