/**
 * Loaded into a member before its program (`node --import`). After SIGUSR2, writes to its files fail, and one file operation
 * never ends: it opens the named pipe BROKEN_DISK_PIPE, to which nobody writes.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { promisify } from 'node:util';
import { Level } from 'level';

const write = promisify(fs.write);
let isBroken = false;

// Only the storage uses promises for its writes.
fs.write = fs.write.bind(fs);
fs.write[promisify.custom] = (...values) =>
  isBroken ? Promise.reject(new Error('EIO: i/o error, write')) : write(...values);
syncBuiltinESMExports();

process.once('SIGUSR2', () => {
  const pending = new Promise((resolve) => fs.open(process.env.BROKEN_DISK_PIPE, 'r', resolve));
  isBroken = true;
  Level.prototype._close = () => pending;
});
