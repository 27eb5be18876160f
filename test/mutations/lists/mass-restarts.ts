import type { Mutation } from '../mutation.ts';

const bothPaths = { test: 'test/state/registry/routine-changes.test.ts' };
const searches = { test: 'test/state/registry/searches-after-restart.test.ts' };
const ofHistory = (named: string) => ({ test: 'test/projections/history/mass-restarts.gate.test.ts', named });

/** The short cuts for routine instances, and the changes that the history omits after a mass restart. */
export const massRestartMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A cold start erases the last heartbeat of a routine instance',
    file: 'src/state/registry/catalog/rows.ts',
    search: 'if (state === simplyUp) numbers[first + column.lastHeartbeatMs]',
    replacement: 'numbers[first + column.lastHeartbeatMs]',
    caughtBy: [bothPaths],
  },
  {
    problem: null,
    title: 'A routine change does not end the blocking queries of its service',
    file: 'src/state/registry/routine-changes.ts',
    search: 'changes?.noteStatus(this.#catalog.rows.registrationAt(slot).name);',
    replacement: 'void changes;',
    caughtBy: [bothPaths],
  },
  {
    problem: null,
    title: 'A snapshot is loaded without the presumed instances in the indexes',
    file: 'src/state/registry/catalog/catalog.ts',
    search: 'this.#byValue.addAll(profile, up.concat(unknown));',
    replacement: 'this.#byValue.addAll(profile, up);',
    caughtBy: [searches],
  },
  {
    problem: null,
    title: 'An instance that does not return from a mass restart loses its own events',
    file: 'src/projections/history/mass-restarts.ts',
    search: '    this.#oweEventsBefore(previous);\n',
    replacement: '',
    caughtBy: [ofHistory('keeps its own events')],
  },
  {
    problem: 37,
    title: 'A watch skips the omitted events of a mass restart',
    file: 'src/projections/history/history.ts',
    search: '    if (isOmitted(event)) return null;\n',
    replacement: '',
    caughtBy: [ofHistory('later the whole state')],
  },
];
