import { afterAll, expect, it } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { run } from '../../command-line.ts';

const registry = await startTestRegistry();
afterAll(() => registry.close());

const call = (...args: readonly string[]) => run([...args, '--url', registry.url], { isTerminal: true });

it('finds services by a task', async () => {
  for (const [name, description] of Object.entries({
    billing: 'Creates and sends invoices',
    photos: 'Resizes images',
  })) {
    const flags = ['--version', '2.1.0', '--interface', 'REST=http://localhost:9000', '--description', description];
    await call('register', name, ...flags);
  }
  expect((await call('search', 'send', 'an', 'invoice')).out.split('\n')).toEqual([
    'NAME     VERSION  INTERFACES                  DESCRIPTION',
    'billing  2.1.0    REST=http://localhost:9000  Creates and sends invoices',
    '',
  ]);
  expect((await call('search', 'resize an image', '-o', 'name')).out).toBe('photos\n');
  expect(await call('search', 'invoice', '--version', '^3')).toMatchObject({
    code: 0,
    out: '',
    err: expect.stringContaining('No service that is up fits this task.'),
  });
});
