/** The soft limit on open files, also on systems without `/proc`; `Infinity` for none. */
export function openFilesLimit(): number {
  // This is the format of Node's diagnostic report, in which a limit may be "unlimited".
  const report = process.report.getReport() as { userLimits?: { open_files?: { soft: unknown } } };
  const limit = report.userLimits?.open_files?.soft;
  return typeof limit === "number" ? limit : Infinity;
}
