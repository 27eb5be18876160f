// An echo service that uses `serve` of the build in its first argument. It prints each request and its clean-up.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

const [, , root] = process.argv;
const { ManifestClient } = await import(`${root}/dist/client/index.js`);

const server = createServer(async (request, response) => {
  console.log(`${request.method} ${request.url}`);
  response.end(await text(request));
}).listen(Number(process.env.PORT), process.env.HOST);

await new ManifestClient().serve(
  { name: 'web', version: '1.0.0', server, metadata: { tags: ['blue'] } },
  // On a busy machine, the first registration can time out.
  { keepTrying: true, close: () => console.log('cleaned up') },
);
