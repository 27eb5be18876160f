import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { startPython } from '../../../../test/harness/python.ts';
import {
  after,
  counting,
  type Expected,
  fill,
  including,
  only,
  type Reply,
  type Row,
  type TableOf,
  undone,
} from '../row.ts';
import type { Target } from '../target.ts';
import { registerExternal } from './consul.ts';
import * as rest from './rest.ts';

async function startInterpreter(target: Target): Promise<(expression: string) => Promise<Reply>> {
  const program = fileURLToPath(new URL('./evaluate.py', import.meta.url));
  const child = target.own(
    startPython([program, target.url], { PYTHONPATH: join(target.checkout, 'clients/python/src') }),
  );
  child.stderr.pipe(process.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (expression) => {
    child.stdin.write(`${expression}\n`);
    const { error, ...reply } = JSON.parse((await lines.next()).value ?? '{"error":"Python has ended."}');
    if (error) throw new Error(error);
    return reply;
  };
}

function evaluating(kind: Row['kind']) {
  return (expression: string, expected: Expected): Row => ({
    kind,
    expected,
    send: async (round) => (await round.target.once(startInterpreter))(fill(expression, round)),
  });
}

const [read, write] = [evaluating('read'), evaluating('write')];

/** The keys are the methods of `ManifestClient`. A row also stands for the method with `_async`, which sends the same requests. */
export const pythonRows: TableOf = (fleet) => {
  const { chosen, ofService, production, failingService, inProduction } = fleet;
  const { service, dependency = '' } = chosen;
  const [ids, one] = [only('id', ofService), counting('id', 1)];
  const { withSpare, claimLock } = rest;
  const filter = `**${JSON.stringify(inProduction)}`;
  const spare = '"native", "native-1"';
  const registration = '"native", "1.0.{n}", {"REST": "http://127.2.0.6:9000"}, instance_id="native-1"';
  const wrapsServer = 'It is `registered` around a server of the program.';
  return {
    get_service: read(`client.get_service("${service}")`, one),
    get_instances: read(`client.get_instances("${service}", ${filter})`, ids),
    lookup: read(`client.lookup("${service}", ${filter})`, ids),
    list_services: read('client.list_services()', including('id', production)),
    get_catalog: read('client.get_catalog()', only('service', production)),
    history: read('client.history(limit=10)', /changing/),
    why: read(`client.why("${failingService}")`, including('id', fleet.critical.slice(0, 1))),
    search: read(`client.search("${service}")`, including('service', [service])),
    get_dependencies: read(`client.get_dependencies("${service}")`, including('service', [dependency])),
    'get_dependencies, all': read('client.get_dependencies()', only('service', production)),
    get_dependents: read(`client.get_dependents("${service}")`, including('service', fleet.dependents)),
    get_overview: read('client.get_overview()', including('service', [failingService])),
    resolve: read(`client.resolve(["${service}"])`, one),
    wait_for: read(`client.wait_for(["${service}"])`, one),
    watch: read(`until_synced(client.watch(initial=True, service="${service}", ${filter}))`, ids),
    health: read('client.health()', /healthy/),
    get_watchers: read(`client.get_watchers("${service}")`, /^\[/),
    get_figures: read('client.get_figures()', /node-1/),
    list_locks: after(claimLock, read('client.list_locks()', /survey/)),
    register: write(`client.register(${registration})`, /native-1/),
    registered: write(`enter(client.registered(${registration}))`, /native-1/),
    serve: wrapsServer,
    serving: wrapsServer,
    heartbeat: withSpare(write(`client.heartbeat(${spare}, {made})`, /None/)),
    update: withSpare(write(`client.update(${spare}, version="2.0.0", lease_id={made})`, /2\.0\.0/)),
    deregister: withSpare(write(`client.deregister(${spare}, {made})`, /None/)),
    resign: withSpare(write(`client.resign(${spare}, 1)`, /False/)),
    expect: withSpare(write('client.expect("native", 1)', /'count': 1/)),
    set_maintenance: withSpare(
      undone(write(`client.set_maintenance(${spare}, draining=True)`, /'draining': True/), rest.undrainSpare),
    ),
    set_node_maintenance: after(
      registerExternal,
      undone(write('client.set_node_maintenance("spare", draining=True)', /'draining': True/), rest.undrainNode),
    ),
    lock: write('enter(client.lock("job"))', /job/),
    revoke_lock: after(claimLock, write('client.revoke_lock("job")', /survey/)),
    close: 'It sends no request.',
    forget_after_fork: 'It sends no request.',
  };
};
