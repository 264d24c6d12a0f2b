/**
 * A released program beside this one in a cluster, as in an upgrade node by node: the program itself, out of the repository's history. It would take what it does not know
 * for damage, and "heal" it; so it is never shown any.
 */
import { expect } from "bun:test";
import { basename, join } from "node:path";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { RELEASES } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

const OLD = 2;
const MARKED_KEYS = 16;
const ALL = { "X-Consistency": "ALL" };

/** Releases whose program does not know PATCH. */
const releases = RELEASES.map((release) => basename(release)).filter((name) => name === "97ae4f1");

const ask = async (url: string, init: RequestInit = {}): Promise<string> => {
  const answer = await fetch(url, { ...init, headers: { ...ALL, ...init.headers } });
  return `${answer.status} ${await answer.text()}`;
};

for (const release of releases)
  testUnless(lackingHistory(release))(
    `release ${release} works beside new nodes, and is never shown what it does not know`,
    () =>
      withDirectory(async (directory) => {
        const released = await checkOut(release, join(directory, "released"));
        let program = released;
        const cluster = await ClusterProcess.start(3, directory, {
          args: ["--partitions", "16"],
          checkoutOf: (index) => (index === OLD ? program : ROOT),
        });
        try {
          await untilAllUp(cluster);
          const count = (index: number): Promise<string> =>
            ask(cluster.key(index, "hits", "home"), { method: "PATCH", body: '{"increment":1}' });

          const makeStrong = (index: number): Promise<string> =>
            ask(`${cluster.url(index)}/v1/buckets/names`, {
              method: "PUT",
              body: '{"strong":true}',
            });
          const claim = (index: number): Promise<string> => {
            const headers = { "X-Consistency": "STRONG", "If-None-Match": "*" };
            return ask(cluster.key(index, "names", "ann"), { method: "PUT", body: "x", headers });
          };

          // Both know values; as long as the old one is a member nobody makes what it would not know.
          for (const [writer, reader] of [
            [0, OLD],
            [OLD, 1],
          ] as const) {
            const put = await ask(cluster.key(writer, "b", "k"), { method: "PUT", body: "x" });
            expect(put).toBe("204 ");
            expect(await ask(cluster.key(reader, "b", "k"))).toBe("200 x");
          }
          // Some of these keys have the old node as coordinator, which knows no first attempts.
          for (let key = 0; key < MARKED_KEYS; key++) {
            const headers = { "Idempotency-Key": "once", "X-Attempt": "first" };
            const init = { method: "PUT", body: "x", headers };
            for (const index of [0, OLD])
              expect(await ask(cluster.key(index, "b", `marked${key}`), init)).toBe("204 ");
          }
          expect(await count(0)).toMatch(/^501 .*node \\"n3\\" runs an older version/);

          expect(await makeStrong(0)).toMatch(/^501 .*node \\"n3\\" runs an older version/);
          expect(await makeStrong(OLD)).toMatch(/^400 /);
          for (const index of [0, 1, OLD]) expect(await claim(index)).toMatch(/^(400|501) /);

          const advice = await ask(`${cluster.url(0)}/v1/cluster/scale?min=4`);
          expect(advice).toMatch(/"wanted":3,.*"hold":"n3 does not say how busy it is/);

          // It is upgraded, on its own data.
          await cluster.kill(OLD, "SIGTERM");
          program = ROOT;
          await cluster.restart(OLD);
          await untilAllUp(cluster);
          for (const index of [0, 1, OLD]) expect(await count(index)).toBe(`200 ${index + 1}`);

          expect(await makeStrong(OLD)).toMatch(/^200 /);
          const claims = await Promise.all([0, 1, OLD].map(claim));
          expect(claims.map((answer) => answer.slice(0, 3)).toSorted()).toEqual([
            "204",
            "412",
            "412",
          ]);

          // There is no way back: neither with its data, nor with none.
          await cluster.kill(OLD, "SIGTERM");
          program = released;
          await expect(cluster.restart(OLD)).rejects.toThrow("ended with");
          program = ROOT;
          await cluster.restart(OLD);
          await untilAllUp(cluster);
          expect(await ask(cluster.key(OLD, "hits", "home"))).toBe("200 3");
          expect(await ask(cluster.key(0, "b", "k"))).toBe("200 x");
        } finally {
          await cluster.stop();
        }
      }),
  );
