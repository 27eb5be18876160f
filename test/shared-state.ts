/** The files of a worker share their modules. This runs before each file, and undoes what earlier files have left. */

import { afterEach, vi } from 'vitest';
import { forgetRegistrations } from '../src/client/discovery/process-registrations.ts';
import { objectCache } from '../src/state/registry/catalog/object-cache.ts';

vi.useRealTimers();
vi.unstubAllGlobals();
vi.unstubAllEnvs();

// A later test can get the same port for another server.
forgetRegistrations();
afterEach(() => forgetRegistrations());

// The cache drops its kept objects after two periods without a read.
objectCache.tick(Number.POSITIVE_INFINITY);
objectCache.tick(Number.POSITIVE_INFINITY);
