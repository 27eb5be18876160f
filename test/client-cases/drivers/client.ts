import { once } from 'node:events';
import { ManifestClient } from '../../../src/client/index.ts';

const [task = '', urls = '', timeoutSeconds = ''] = process.argv.slice(2);
const settings = { timeoutMs: Number(timeoutSeconds) * 1_000 };
const client = new ManifestClient(urls, settings);
const print = (value: unknown) => console.log(JSON.stringify(value));
const errorOf = (error: { readonly code?: string }) => ({ error: error.code ?? String(error) });
const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' } };

switch (task) {
  case 'list':
    print(await client.list().then((all) => all.map(({ id }) => id), errorOf));
    break;
  case 'closed':
    client.close();
    print(await client.list().catch(errorOf));
    break;
  case 'register':
    print(await client.register(web).then(({ id }) => id, errorOf));
    break;
  case 'many': {
    const clients = Array.from({ length: 30 }, () => new ManifestClient(urls, settings));
    for (const each of clients) await each.getInstances('web');
    print('done');
    for (const each of clients) each.close();
    break;
  }
  case 'burst':
    print(await Promise.all(Array.from({ length: 30 }, () => client.list().catch(errorOf))));
    break;
  case 'choose': {
    const ids: string[] = [];
    while (ids.length < 200) ids.push((await client.getService('web')).id);
    print(ids);
    break;
  }
  case 'keep':
  case 'update': {
    const terminated = once(process, 'SIGTERM');
    const kept = await client.keepRegistered(
      { ...web, id: 'web-1' },
      { intervalMs: 100, keepTrying: true, onSuperseded: () => print('superseded') },
    );
    print(`registered ${kept.id}`);
    if (task === 'update') await kept.update({ version: '2.0.0' });
    await terminated;
    await kept.stop();
    break;
  }
  case 'several': {
    const terminated = once(process, 'SIGTERM');
    const kept = [];
    for (const id of ['web-1', 'web-2', 'web-3']) kept.push(await client.keepRegistered({ ...web, id }));
    print('registered');
    await terminated;
    for (const each of kept) await each.stop();
    break;
  }
  case 'follow': {
    const end = new AbortController();
    process.once('SIGTERM', () => end.abort());
    const view = client.follow({ services: ['web'] }, { signal: end.signal });
    await view.ready();
    while (!end.signal.aborted) {
      print(view.get('web').map(({ id }) => id));
      await view.next(end.signal);
    }
  }
}
client.close();
