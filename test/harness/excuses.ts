/**
 * The only reasons for which `.ci/run` and `.ci/nightly` accept a skip. A missing program is never one of them,
 * because both install every prerequisite.
 *
 *   TEST_SKIPS=any        every skip is accepted; the default, for a machine with only Node and npm
 *   TEST_SKIPS=listed     a skip needs a reason of `EXCUSES`
 *   TEST_SKIPS=optional   only the screenshots are skipped; for root on a whole machine, as in the hosted workflows
 */
export const EXCUSES = {
  // That test rewrites the pictures of the manual.
  screenshots: "needs HUTCH_SCREENSHOTS",
  // A container or an ordinary user may lack these, and no package supplies them.
  mounts: "needs the privilege to mount",
  owners: "needs the privilege to change the owner of a file",
  namespaces: "needs namespaces and their network devices",
  cgroups: "needs a writable cgroup v2 hierarchy",
  seccomp: "needs a seccomp filter",
  scheduling: "needs control of CAP_SYS_NICE",
  // A closed network may not reach npm.
  registry: "needs a package registry that answers",
} as const;

const POLICIES = ["any", "listed", "optional"] as const;
export type SkipPolicy = (typeof POLICIES)[number];

/** Turns the error of a trial, if there is one, into a listed reason. */
export function excused(kind: keyof typeof EXCUSES, error: string | undefined): string | undefined {
  return error === undefined ? undefined : `${EXCUSES[kind]}: ${error.trim().split("\n")[0]}`;
}

export function skipPolicy(text: string = process.env["TEST_SKIPS"] || "any"): SkipPolicy {
  const policy = POLICIES.find((each) => each === text);
  if (policy === undefined)
    throw new Error(`Cannot use TEST_SKIPS="${text}": want ${POLICIES.join(", ")}`);
  return policy;
}

/** @param text the full title of a test or the last line of a drill, with "skipped: " before each reason */
export function isExcused(text: string, policy: SkipPolicy): boolean {
  if (policy === "any") return true;
  const accepted = policy === "listed" ? Object.values(EXCUSES) : [EXCUSES.screenshots];
  const reasons = text.split("skipped: ").slice(1);
  return (
    reasons.length > 0 &&
    reasons.every((reason) => accepted.some((each) => reason.startsWith(each)))
  );
}

export function refusal(policy: SkipPolicy): string {
  return `TEST_SKIPS=${policy} forbids this skip; see test/harness/excuses.ts`;
}
