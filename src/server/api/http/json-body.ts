import { placeIn } from '../../../shared/base/text/saved-text.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';

/**
 * Parses a request body as JSON. Returns `undefined` for an empty body, which is valid for a heartbeat.
 * @throws RegistryError `validation_error` that names the position of the mistake, if it is known
 */
export function parseJsonBody(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined;
  const text = decode(bytes);
  try {
    return JSON.parse(text);
  } catch (error) {
    const position = mistakePosition(text, error);
    throw new RegistryError(
      'validation_error',
      `The request body is not valid JSON${position === null ? '' : `: see ${describe(text, position)}`}.`,
      position === null ? {} : { details: { position } },
    );
  }
}

const utf8 = new TextDecoder('utf-8', { fatal: true });

function decode(bytes: Buffer): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw new RegistryError(
      'validation_error',
      'The request body is not valid UTF-8. If it is from a file, save the file as UTF-8.',
    );
  }
}

/** Only some of V8's messages have a position. The message itself must not be shown, because it can quote a secret. */
function mistakePosition(text: string, error: unknown): number | null {
  const message = error instanceof Error ? error.message : '';
  if (message.startsWith('Unexpected end')) return text.length;
  const position = / JSON at position (\d+)(?: \(line \d+ column \d+\))?$/.exec(message)?.[1];
  return position === undefined ? null : Number(position);
}

function describe(text: string, position: number): string {
  if (position >= text.length) return `its end (position ${position}), where something is missing`;
  return `position ${position} (${placeIn(text, position)})`;
}
