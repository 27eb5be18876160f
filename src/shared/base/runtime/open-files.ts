/** Returns the soft limit of open files. Node has raised it to the hard limit at startup. */
export function openFilesLimit(): number {
  // Without this option, the report looks up the name of each connected host, which blocks the member for minutes if no
  // name server responds.
  Object.assign(process.report, { excludeNetwork: true });
  const { userLimits } = process.report.getReport() as {
    readonly userLimits?: { readonly open_files?: { readonly soft: number | 'unlimited' } };
  };
  const soft = userLimits?.open_files?.soft;
  return typeof soft === 'number' ? soft : Number.POSITIVE_INFINITY;
}
