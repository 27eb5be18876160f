import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Returns the wheel that `npm run release` has built, if that command runs the tests. */
export function releasedWheel(): string | undefined {
  const released = process.env.RELEASE_DIRECTORY;
  const built = released && readdirSync(released).find((file) => file.endsWith('.whl'));
  return built ? join(released, built) : undefined;
}
