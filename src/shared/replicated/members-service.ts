/** The service whose instances are the members of the cluster. Clients look up the registry's addresses there. */
export const membersService = 'manifest';
