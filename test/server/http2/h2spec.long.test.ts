import { execFile } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { isMissing } from '../../process/programs/program.ts';
import { responseHead } from './peer.ts';
import { listen } from './socket-server.ts';

const h2spec = process.env.TEST_H2SPEC ?? '';

/**
 * The server fails these two cases on purpose. They test the priorities of RFC 7540, which RFC 9113 has deprecated
 * (section 5.3.2), and which the server ignores.
 */
const exceptions = ['Sends HEADERS frame that depend on itself', 'Sends PRIORITY frame that depend on itself'];

/** h2spec needs a response with content for its cases on flow control. */
const startServer = () =>
  listen((stream) => ({
    onData: (bytes) => stream.consume(bytes.length),
    onEnd() {
      stream.respond(responseHead);
      stream.write(Buffer.from('Hello, h2spec!'));
      stream.end([]);
    },
    onDrain() {},
    onClose() {},
  }));

test.skipIf(isMissing([h2spec], 'Set TEST_H2SPEC to the path of h2spec.'))(
  'the HTTP/2 server passes all cases of h2spec but the known exceptions',
  { timeout: 300_000 },
  async () => {
    const server = await startServer();
    onTestFinished(() => server.close());
    const flags = ['--host=127.0.0.1', `--port=${new URL(server.url).port}`, '--strict', '--timeout=10'];
    const report = await new Promise<string>((resolve) => execFile(h2spec, flags, (_, output) => resolve(output)));
    const failed = new Set(Array.from(report.matchAll(/× \d+: (.*)/g), ([, title]) => title));
    expect([...failed], report).toEqual(exceptions);
    expect(report).toMatch(/^146 tests, 144 passed, 0 skipped/m);
  },
);
