/** This program passes a request for `/SERVICE/PATH` on as a call by name. It is a process, so that the soak can measure it. */
import { createServer } from 'node:http';
import { fetchByName, ManifestClient } from '../../src/client/grpc/index.ts';
import { errorText } from '../../src/shared/base/text/error-text.ts';

const [port, endpoints] = process.argv.slice(2);
const call = fetchByName(new ManifestClient(endpoints), { reportAs: 'caller' });

createServer(async ({ url }, response) => {
  try {
    const answer = await call(`http:/${url}`);
    const text = await answer.text();
    response.writeHead(answer.status).end(text);
  } catch (error) {
    response.writeHead(500).end(errorText(error));
  }
}).listen(Number(port), '127.0.0.1');
