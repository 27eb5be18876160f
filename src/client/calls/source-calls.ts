import type { CallOptions, ReadOptions, ReadResponse } from '../../shared/model/service.ts';
import type { OpenSourceResult, SourceChangeResult, SourceService } from '../../shared/model/sources/source-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { countItems, type SourceChange, type SourceRecord } from '../../shared/replicated/sources/sources.ts';
import { checkLeaseId, checkText } from './arguments.ts';
import { type Attempts, type Rules, read } from './attempts.ts';
import { isUnknown } from './call-errors.ts';

/** A late renewal lets a standby take over, so it must not wait for other requests. */
const ofHolder: Rules<never> = { isWrite: true, isUnlimited: true };

/** Sends each request for a source to a member that works. */
export class SourceCalls implements SourceService {
  readonly #attempts: Attempts;

  constructor(attempts: Attempts) {
    this.#attempts = attempts;
  }

  async open(request: unknown, options: CallOptions = {}): Promise<OpenSourceResult> {
    checkText('name', Object(request).name);
    return this.#attempts.call(options, ofHolder, ({ sources }, attempt) => sources.open(request, attempt));
  }

  /**
   * @throws RegistryError `outcome_unknown` if an attempt with items got no response, even if a later
   *   attempt succeeded. The first attempt could still arrive and undo a newer change, unless the source is opened again
   */
  async change(change: unknown, options: CallOptions = {}): Promise<SourceChangeResult> {
    const sent: SourceChange = Object(change);
    checkText('name', sent.name);
    checkLeaseId(change);
    let unanswered = 0;
    const result = await this.#attempts.call(options, ofHolder, async ({ sources }, attempt) => {
      unanswered++;
      const response = await sources.change(change, attempt).catch((error: unknown) => {
        if (!isUnknown(error)) unanswered--;
        throw error;
      });
      unanswered--;
      return response;
    });
    if (unanswered === 0 || countItems(sent) === 0) return result;
    const message = 'A member did not respond to the change, and may still apply it later. Open the source again.';
    throw new RegistryError('outcome_unknown', message);
  }

  async delete(source: unknown, options: CallOptions = {}): Promise<{ readonly removed: number }> {
    const { name } = Object(source);
    checkText('name', name);
    return this.#attempts.call(options, { isWrite: true, expectsNotFound: true }, ({ sources }, attempt) =>
      sources.delete({ name }, attempt),
    );
  }

  async list(options: ReadOptions = {}): Promise<ReadResponse<readonly SourceRecord[]>> {
    const { consistency } = options;
    return this.#attempts.call(options, read, ({ sources }, attempt) => sources.list({ ...attempt, consistency }));
  }
}
