/** What a probe returns, and how its output is stored and recognised. */

import {
  type CheckResult,
  type CheckType,
  isProbed,
  maxOutputBytes,
  silenceOutputs,
} from '../../replicated/checks/checks.ts';
import { hideSecrets } from '../../replicated/secrets.ts';
import type { McpFindings } from './mcp-findings.ts';

/** The status `unknown` means that this member could not probe the check. The output then says why. */
export interface ProbeResult extends CheckResult {
  /** Whether the probe has no result because this member is broken, whatever the target is. */
  readonly isMemberFailure?: boolean | undefined;
  /** What an `mcp` check has read from its server. Absent if the server did not let it in. */
  readonly mcp?: McpFindings | undefined;
}

/** An output can have megabytes, of which only the start is kept. */
const maxSearchedCharacters = 16 * maxOutputBytes;

/** Shortens a text to `maxOutputBytes`, without splitting a character. Secrets go first, because a cut can disguise one. */
export function asOutput(text: string): string {
  const shown = hideSecrets(text.slice(0, maxSearchedCharacters));
  const bytes = new Uint8Array(maxOutputBytes);
  return new TextDecoder().decode(bytes.subarray(0, new TextEncoder().encodeInto(shown, bytes).written));
}

type SilenceCode = keyof typeof silenceOutputs;

const probeCodes = (Object.keys(silenceOutputs) as SilenceCode[]).filter((code) => code !== 'ttl_expired');

/** Returns the code of a check's output, if it has one. A probe can append its timeout or a redirect to the text. */
export function silenceCodeOf(type: CheckType, output: string): SilenceCode | undefined {
  if (isProbed({ type })) return probeCodes.find((code) => output.startsWith(silenceOutputs[code]));
  return type === 'ttl' && output === silenceOutputs.ttl_expired ? 'ttl_expired' : undefined;
}
