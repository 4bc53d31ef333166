/** A recipe ignores unknown children of its path, and reports them once. */
type Report = (error: unknown) => void;

/** By the `report` function, of which each recipe has one for all its calls. */
const reportedPaths = new WeakMap<Report, Set<string>>();

export function reportUnknownChildren(
  report: Report,
  ErrorClass: new (path: string, children: readonly string[]) => Error,
  path: string,
  children: readonly string[],
): void {
  if (children.length === 0) return;
  const paths = reportedPaths.get(report) ?? new Set();
  if (paths.has(path)) return;
  reportedPaths.set(report, paths.add(path));
  report(new ErrorClass(path, children));
}
