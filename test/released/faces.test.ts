/**
 * Programs and scripts that use what a release has taught go on with this version: it may answer more, and never less.
 *
 * In the nightly run, those of each release get a cluster on the data of that release. Otherwise they share two.
 */
// Needs real time.
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { sliced } from "../support/long-run.ts";
import { WHY_NO_WALK } from "../support/walk.ts";
import { type Answer, answersOf, lossesOf, type Printed, printedBy } from "./answers.ts";
import { ReleasedCluster } from "./cluster.ts";
import { COMMITS, PREVIOUS_RELEASE, releaseOf } from "./releases.ts";

/** Each of these covers its whole manual, and repeats the one before it. A later release covers what it has added. */
const WHOLE_MANUALS = ["97ae4f1", "1f0a7ed", "27fe801"];

/** Its program lists a bucket that other programs write to. */
const FIRST_IN_TURN = "b83a838";
const ADDITIONS = new Set([FIRST_IN_TURN, ...COMMITS]).difference(new Set(WHOLE_MANUALS));

const CLUSTERS = sliced(
  COMMITS.map((commit) => ({ data: commit, commits: [commit] })),
  [
    { data: "27fe801", commits: ["27fe801"] },
    { data: PREVIOUS_RELEASE, commits: [...ADDITIONS] },
  ],
);

for (const { data, commits } of CLUSTERS)
  testUnless(WHY_NO_WALK)(
    `the program and the requests of ${commits.join(", ")} get what they got`,
    () =>
      ReleasedCluster.onCopyOf(releaseOf(data), ROOT, async (cluster) => {
        const losses: string[] = [];
        for (const lossesAt of [lossesOfProgram, lossesOfRequests])
          for (const commit of commits)
            for (const loss of await lossesAt(cluster, releaseOf(commit)))
              losses.push(`${commit}: ${loss}`);
        expect(losses).toEqual([]);
      }),
  );

const textOf = (release: string, name: string): string => readFileSync(join(release, name), "utf8");

async function lossesOfProgram(cluster: ReleasedCluster, release: string): Promise<string[]> {
  const printed = JSON.parse(textOf(release, "printed.json")) as Printed;
  return lossesOf(await printedBy(cluster, textOf(release, "program.ts")), printed);
}

async function lossesOfRequests(cluster: ReleasedCluster, release: string): Promise<string[]> {
  const answers = JSON.parse(textOf(release, "answers.json")) as Answer[];
  const found = await answersOf(cluster, textOf(release, "requests.sh"));
  return answers.flatMap((was, index) => changesOf(found[index], was));
}

/** Statuses that say "this is not there": later it may be. */
const NOT_THERE = [405, 501];
/** A strong bucket refused this write, and now serves it at `STRONG`. */
const WEAK_WRITE = "curl $U/v1/kv/seats/12a -X PUT -d bob -H 'X-Consistency: ONE'";

function changesOf(now: Answer | undefined, was: Answer): string[] {
  if (was.request === WEAK_WRITE && now?.status === 204) return [];
  if (now !== undefined && now.status !== was.status && NOT_THERE.includes(was.status)) return [];
  if (now?.status !== was.status) return [`${was.request}: was ${was.status}, is ${now?.status}`];
  const headers = was.headers.filter((name) => !now.headers.includes(name));
  const lost = [...headers.map((name) => `header ${name}`), ...lossesOf(now.body, was.body)];
  return lost.map((what) => `${was.request}: ${what}`);
}
