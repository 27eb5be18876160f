import { clientAuthorities } from '../../../consensus/transport/tls/client-certificates.ts';
import { addSecretOptions, type MemberFlags } from '../../options/config-option.ts';
import { optionsOfMembers } from '../../options/member-flags.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';

export function addCaCommand(program: CommandWithHelp, io: CommandIo): void {
  addSecretOptions(program.command('ca'))
    .description(
      'Prints the certificate of the CA of a cluster with --secure or --tls auto, in PEM. The CA is derived from the cluster secret, so ' +
        'no member has to run. The certificate is public: you can give it to any client. Import it only into a separate ' +
        'browser profile, because anybody who has the cluster secret can pose as any website to a browser that trusts this CA.',
    )
    .addExamples(`
  $ chora-manifest ca --cluster-secret-file cluster-secret > ca.pem
  $ chora-manifest list --url https://10.0.0.1:8500 --ca ca.pem
`)
    .action(async (flags: MemberFlags) => {
      const secrets = optionsOfMembers(flags).find(({ clusterSecrets }) => clusterSecrets)?.clusterSecrets;
      if (!secrets) throw usageError('no cluster secret was found', 'add --cluster-secret-file');
      const { signDeterministically } = await import('../../../consensus/transport/tls/deterministic-signature.ts');
      io.write(clientAuthorities(secrets, signDeterministically));
    });
}
