/** Measures the search by task, without a network: `npm run tool -- bench:tasks [FILE]`. A file has the form of the default one. */
import { readFileSync } from 'node:fs';
import { TaskIndex } from '../../src/projections/views/task-index.ts';
import { inOneGo } from '../../src/shared/base/slices.ts';
import { MachineDriver } from '../../test/harness/machine-driver.ts';
import { median } from './percentiles.ts';

interface Labelled {
  readonly services: readonly { readonly name: string }[];
  readonly tasks: readonly { readonly task: string; readonly service: string }[];
}

const manyServices = 5_000;
const rounds = 9;

const { services, tasks }: Labelled = JSON.parse(
  readFileSync(process.argv[2] ?? 'test/projections/views/tasks.json', 'utf8'),
);
const machine = new MachineDriver();
const { catalog } = machine.state;
const index = new TaskIndex(Number.POSITIVE_INFINITY);

/** The index looks at every service first, as it does after a change of the registry. */
function find(task: string): string[] {
  inOneGo(index.updating(catalog, 0));
  return inOneGo(index.finding(catalog, { task, limit: 3 })).map(({ registration }) => registration.name);
}

function timeOf(task: string): number {
  const beganMs = performance.now();
  find(task);
  return performance.now() - beganMs;
}

machine.openTerm(1, false);
for (const { name, ...metadata } of services) machine.register(name, name, metadata);
const places = tasks.map(({ task, service }) => find(task).indexOf(service));
const [first, found] = [places.filter((place) => place === 0), places.filter((place) => place >= 0)];
console.log(
  `${services.length} services, ${tasks.length} tasks: ${first.length} first, ${found.length} among the first three`,
);

for (let copy = 0; catalog.services < manyServices; copy++) {
  for (const { name, ...metadata } of services.slice(0, manyServices - catalog.services)) {
    machine.register(`${name}-${copy}`, name, metadata);
  }
}
console.log(`${manyServices} services: indexed in ${timeOf('').toFixed(0)} ms`);
const timesMs = tasks.map(({ task }) => median(Array.from({ length: rounds }, () => timeOf(task))));
console.log(`median task: ${median(timesMs).toFixed(1)} ms, slowest task: ${Math.max(...timesMs).toFixed(1)} ms`);
