/** Registers the service of `register --keep-alive` whatever the registry does meanwhile, and deregisters it. */

import { setTimeout as delay } from 'node:timers/promises';
import { Ending } from '../../../client/calls/ending.ts';
import type { ManifestClient } from '../../../client/index.ts';
import { isNewRejection, type KeepOptions } from '../../../client/registration/keep-options.ts';
import type { KeptRegistration } from '../../../client/registration/kept-registration.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { RegistrationBody } from '../../../shared/replicated/records.ts';
import { within } from '../../terminal/stop-signals.ts';
import { isRefusedCheck } from './starting-checks.ts';

/** A registry that does not respond delays the start of the service, and the exit of this process, by at most this time. */
export const registryGraceMs = 3_000;

/** If the registry rejects the registration of a running service, the next attempt follows after this time. */
const rejectionPauseMs = 5_000;

/** These errors mean that the registration itself is invalid, so another attempt cannot succeed. */
const mistakes: ReadonlySet<string> = new Set([
  'validation_error',
  'invalid_parameter',
  'invalid_version',
  'payload_too_large',
  'forbidden',
]);

interface Plan {
  readonly registration: RegistrationBody;
  /** If this is given, `registration` is sent only after it has resolved. */
  readonly ready: Promise<unknown> | null;
  /** Until then, the instance is listed with the first of these forms that the registry accepts. None gets traffic. */
  readonly starting: readonly RegistrationBody[];
}

/**
 * Starts to register the instance. Resolves after the first success or failure, or after `registryGraceMs`, while
 * retries continue in the background. Resolves at once if nothing can be sent before the service is ready.
 */
export async function startRegistration(
  client: ManifestClient,
  { registration, ready, starting }: Plan,
  stopping: AbortSignal,
  report: (text: string) => void,
): Promise<{ readonly kept: Promise<KeptRegistration> }> {
  const { promise: mayStart, resolve: letServiceStart } = Promise.withResolvers<void>();
  let isRunning = false;
  let isReady = false;
  const whenReady = Promise.resolve(ready).then(() => {
    isReady = true;
  });
  // The rejections are ignored, because the service may end before it is ready or registered.
  whenReady.catch(() => {});
  let errorBefore: unknown;
  const onFailure = (error: unknown, failures: number) => {
    if (failures === 1 || isNewRejection(error, errorBefore)) report(`${errorText(error)} Trying again.`);
    errorBefore = error;
    letServiceStart();
  };
  const options: KeepOptions = {
    keepTrying: true,
    keepDeregistering: true,
    signal: stopping,
    onFailure,
    onRecovered: () => report('heartbeats succeed again'),
    onReregistered: ({ name, id }) => report(`registered ${name}/${id} again`),
    onSuperseded: () =>
      report(
        'another process registered the same name and id. Your service is registered again when that one has ended. Use another --id',
      ),
  };
  let lastReport = '';
  /**
   * Retries a rejected registration, because most causes are temporary: a proxy has no registry yet, a dependency starts
   * later, or a token is being replaced.
   */
  const retrying = async <Result>(register: () => Promise<Result>): Promise<Result> => {
    for (;;) {
      try {
        return await register();
      } catch (error) {
        const isWrong = error instanceof RegistryError && mistakes.has(error.code);
        if (stopping.aborted || (isWrong && !isRunning)) throw error;
        const text = `not registered: ${errorText(error)} Trying again every ${rejectionPauseMs / 1_000} s.`;
        if (text !== lastReport) report(text);
        lastReport = text;
        letServiceStart();
        await delay(rejectionPauseMs, undefined, { signal: stopping });
      }
    }
  };
  /** Returns `null` if the registry refuses the form, or still fails when the service is ready. */
  const keepStarting = async (form: RegistrationBody): Promise<KeptRegistration | null> => {
    const outdated = new AbortController();
    let instance: KeptRegistration | undefined;
    try {
      instance = await client.keepRegistered(form, {
        ...options,
        signal: new Ending([stopping, outdated.signal]).signal,
        onFailure(error, failures) {
          onFailure(error, failures);
          if (isReady && !instance) outdated.abort();
        },
      });
      return instance;
    } catch (error) {
      if (!stopping.aborted && (outdated.signal.aborted || isRefusedCheck(error))) return null;
      throw error;
    }
  };
  const serveWhenReady = async (instance: KeptRegistration): Promise<void> => {
    await whenReady;
    await retrying(() => {
      stopping.throwIfAborted();
      return instance.replace({ ...registration, id: instance.id }, undefined);
    });
    report(`${instance.name}/${instance.id} is ready for traffic`);
  };
  const kept = retrying(async () => {
    for (const form of starting) {
      const instance = isReady ? null : await keepStarting(form);
      if (!instance) continue;
      serveWhenReady(instance).catch(() => {});
      return instance;
    }
    if (ready) letServiceStart();
    await whenReady;
    return client.keepRegistered(registration, options);
  });
  const registered = kept.then(({ name, id }) => report(`registered ${name}/${id}`));
  await within(Promise.race([registered, mayStart]), registryGraceMs);
  isRunning = true;
  registered.catch(() => {});
  return { kept };
}

/** @returns false if the service has ended before its registration */
export async function endRegistration(
  { kept }: { readonly kept: Promise<KeptRegistration> },
  { permanent, checks = [] }: RegistrationBody,
  reason: string,
  report: (text: string) => void,
): Promise<boolean> {
  const result = await kept.then(
    (registration) => registration.stop({ reason }),
    // An error that is not a RegistryError means that the instance was never registered, so nothing has to be removed.
    (error) => (error instanceof RegistryError ? ({ outcome: 'failed', error } as const) : null),
  );
  if (result?.outcome !== 'failed') return result !== null;
  const end = permanent ? 'you deregister it' : checks.length > 0 ? 'a check keeps failing' : 'its lease ends';
  report(`could not deregister; the instance may stay listed until ${end}: ${problemOf(result.error)}`);
  return true;
}

export function problemOf(error: unknown): string {
  const isLate = error instanceof RegistryError && error.code === 'client_closed';
  return isLate ? 'the registry did not respond' : errorText(error);
}
