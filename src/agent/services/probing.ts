import { Ending } from '../../client/calls/ending.ts';
import type { Facilities } from '../../client/calls/facilities.ts';
import { runInProcessGroup } from '../../shared/base/runtime/process-group.ts';
import { Prober } from '../../shared/probes/prober.ts';
import type { CheckOutcome, Probe } from './check-runner.ts';
import type { OwnedCheck } from './definitions.ts';
import { rulesOf } from './origins.ts';

const anyIpv4 = /(?<=^|^https?:\/\/)0\.0\.0\.0(?=[:/]|$)/;
const anyIpv6 = /(?<=^|^https?:\/\/)\[[0:]+\]/;

/** Returns the function that probes real targets and runs real scripts. */
export function systemProbe(facilities: Facilities): Probe {
  // As in Consul, a check may reach any network. The prober still refuses the addresses of cloud metadata services.
  const prober = new Prober(['0.0.0.0/0', '::/0']);
  const killed = new Set<string>();
  return async (check, signal) => {
    if (check.args) return runScript(check, facilities, signal, killed);
    const probe = (target: string) =>
      prober.probe(
        { ...check.options, target },
        { address: '127.0.0.1', isLocal: true },
        { showsResponse: rulesOf(check).hasTrustedChecks },
      );
    // Programs that listen on all addresses often name that address in their check, which then means this machine.
    const { target } = check.options;
    let result = await probe(target.replace(anyIpv4, '127.0.0.1').replace(anyIpv6, '[::1]'));
    // As in Consul, `[::]` also reaches a program that listens only on IPv4.
    if (anyIpv6.test(target) && (result?.status === 'critical' || result?.status === 'unknown')) {
      const overIpv4 = await probe(target.replace(anyIpv6, '127.0.0.1'));
      if (overIpv4?.status === 'passing' || overIpv4?.status === 'warning') result = overIpv4;
    }
    // No other machine can take over a check that this one cannot probe, so the check fails.
    return result && { status: result.status === 'unknown' ? 'critical' : result.status, output: result.output };
  };
}

/** @param killed identifies the scripts whose last run timed out, and has not ended yet */
async function runScript(
  check: OwnedCheck,
  facilities: Facilities,
  stopped: AbortSignal,
  killed: Set<string>,
): Promise<CheckOutcome> {
  const { args = [], options } = check;
  const script = JSON.stringify([check.id, args]);
  const timedOut = `Timed out (${options.timeout}s) running check`;
  if (killed.has(script)) {
    const cause =
      'The script cannot be killed, and may be waiting for a disk or a mount. It runs again when it has ended.';
    return { status: 'critical', output: `${timedOut}\n\n${cause}` };
  }
  const ending = new Ending([stopped], options.timeout * 1_000, facilities);
  const { exitCode, problem, output, gone } = await runInProcessGroup(args, { signal: ending.signal });
  ending.release();
  if (gone && !stopped.aborted) {
    killed.add(script);
    void gone.then(() => killed.delete(script));
  }
  if (ending.signal.aborted) return { status: 'critical', output: `${timedOut}\n\n${output}`.trimEnd() };
  const status = exitCode === 0 ? 'passing' : exitCode === 1 ? 'warning' : 'critical';
  return { status, output: problem ? `The script failed, because ${problem}.\n${output}`.trimEnd() : output };
}
