import { type AddressFlags, addAddressOptions } from '../options/connection-options.ts';
import type { CommandWithHelp } from '../terminal/help.ts';

/** `hasTokenFlag` is not an option. It is true if the token came from a flag, and not from an environment variable. */
export type OperatorFlags = AddressFlags & { readonly hasTokenFlag?: boolean };

/**
 * Adds the connection options of an admin command, which needs the cluster secret or a token with the right `admin`.
 */
export function addOperatorOptions(command: CommandWithHelp, needsAddress = () => true): CommandWithHelp {
  command.setOptionValue('isForOperators', true);
  return addAddressOptions(command, needsAddress).hook('preAction', (hooked) => {
    hooked.setOptionValue(
      'hasTokenFlag',
      hooked.getOptionValueSource(hooked.opts().token ? 'token' : 'tokenFile') === 'cli',
    );
  });
}
