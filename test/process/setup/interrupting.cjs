/**
 * Node.js loads this file before `setup`. It counts the calls that change files. From the call with the number STEP on, the
 * disk is full, or that call kills the process.
 */

const childProcess = require('node:child_process');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const { STEP, FAILURE, CHORA_MANIFEST_ROOT } = process.env;
let count = 0;

/** Returns whether the call must fail. */
function step(needsSpace) {
  if (FAILURE === 'full' && !needsSpace) return false;
  if (++count < Number(STEP)) return false;
  if (FAILURE === 'kill') process.kill(process.pid, 'SIGKILL');
  return true;
}

const full = (syscall) => Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC', syscall });
const isOnMachine = (target) =>
  typeof target === 'number' ? target > 2 : String(target).startsWith(CHORA_MANIFEST_ROOT) || /^\/proc/.test(target);

for (const name of ['mkdir', 'writeFile', 'write', 'rename', 'link', 'rm', 'chown', 'fchown', 'chmod']) {
  const fails = (target) => isOnMachine(target) && step(/mkdir|write|link/.test(name));
  const [now, later] = [fs[`${name}Sync`], fs[name]];
  fs[`${name}Sync`] = (...args) => {
    if (fails(args[0])) throw full(name);
    return now(...args);
  };
  const replaced = (...args) => (fails(args[0]) ? args.at(-1)(full(name)) : later(...args));
  fs[name] = Object.defineProperties(replaced, Object.getOwnPropertyDescriptors(later));
}

const { spawnSync } = childProcess;
childProcess.spawnSync = (program, ...others) =>
  ['cp', 'rm'].includes(program) && step(program === 'cp')
    ? { status: 1, stdout: '', stderr: 'No space left on device' }
    : spawnSync(program, ...others);
syncBuiltinESMExports();
