/** Page tables count as memory, and maps give way for them. */
// Needs real time.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { LOWER_CHECKS, MapAllowance, RAISE_CHECKS } from "../../src/bun/memory/map-allowance.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { lackingProc, testUnless } from "../harness/skips.ts";
import { fakeMeter } from "../support/fakes/fake-meter.ts";

const MIB = 2 ** 20;
const GB = 1e9;
const TB = 1e12;
const allowanceOf8Gb = (): MapAllowance => new MapAllowance(8 * GB, 6.4 * GB);

test("maps have no limit while their page tables fit, or are not the reason for a shortage", () => {
  const allowance = allowanceOf8Gb();
  expect(allowance.check(4 * GB, 2 * GB)).toBe(false);
  expect(allowance.check(7 * GB, 0.1 * GB)).toBe(false);
  expect(allowance.mappedBytesMax).toBe(Infinity);
});

test("a shortage limits the maps to those whose page tables fit, and halves them while it lasts", () => {
  const allowance = allowanceOf8Gb();
  const lowered = Array.from({ length: LOWER_CHECKS }, () => allowance.check(3.9 * GB, 6 * GB));
  expect(lowered).toEqual(lowered.map((_, at) => at === 0));
  expect(allowance.mappedBytesMax).toBe(1.024 * TB);
  expect(allowance.check(3.9 * GB, 6 * GB)).toBe(true);
  expect(allowance.mappedBytesMax).toBe(0.512 * TB);
});

test("the limit rises to what would have fitted for ten minutes", () => {
  const allowance = allowanceOf8Gb();
  allowance.check(6.3 * GB, 2 * GB);
  for (let i = 1; i < RAISE_CHECKS; i++) allowance.check(i === 7 ? 3.9 * GB : GB, 0);
  expect(allowance.mappedBytesMax).toBe(32 * GB);
  allowance.check(GB, 0);
  expect(allowance.mappedBytesMax).toBe(1.024 * TB);
});

testUnless(lackingProc())(
  "a real process unmaps, its page tables shrink, and it takes writes all the time",
  async () => {
    const directory = mkdtempSync(`${tmpdir()}/hutch-maps-`);
    try {
      const child = Bun.spawn([process.execPath, `${import.meta.dir}/touch-maps.ts`, directory]);
      const { before, after, takesWrites, keptMaps, value } = await new Response(
        child.stdout,
      ).json();
      expect(before.pageTableBytes).toBeGreaterThan(30 * MIB);
      expect(after.pageTableBytes).toBeLessThan(24 * MIB);
      expect(keptMaps).toBeGreaterThan(0);
      expect(before.tableMaps).toBe(8);
      // The collector scans stacks conservatively, and may find a stale reference there.
      expect(after.tableMaps).toBeLessThanOrEqual(1);
      expect([takesWrites, value]).toEqual([true, "value"]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  },
);

testUnless(lackingProc())("the guard sees memory that was taken just after it last looked", () => {
  const program = `
    import { MemoryGuard } from "../../src/bun/memory/memory-guard.ts";
    import { unmappedBytes } from "../../src/bun/memory/unmapped-bytes.ts";
    const guard = new MemoryGuard((unmappedBytes() + ${64 * MIB}) / 0.8);
    const before = [guard.hasRoomFor(${MIB}), guard.hasRoomFor(${80 * MIB})];
    globalThis.taken = Buffer.alloc(${96 * MIB}, 1);
    console.log(...before, guard.hasRoomFor(${MIB}));
    process.exit(0);`;
  const env = { ...process.env, NO_COLOR: "1" };
  const ran = Bun.spawnSync([process.execPath, "-e", program], { cwd: import.meta.dir, env });
  expect(`${ran.stdout}${ran.stderr}`).toBe("true false false\n");
});

test("a node unmaps its tables at the guard's word, goes on serving, and shows both in its metrics", () => {
  const limiters: ((mappedBytesMax: number) => void)[] = [];
  const memory = { isOver: false, onMapLimit: limiters.push.bind(limiters) };
  const plain = fakeMeter(() => 0);
  const meter = { ...plain, memory: () => ({ ...plain.memory(), pageTableBytes: 12_288 }) };
  const cluster = new SimCluster("unmaps", { nodes: 1, ports: () => ({ memory, meter }) }).form();
  const put = (key: string): number =>
    cluster.request(0, `/v1/kv/demo/${key}`, { method: "PUT", body: "value" }).status;
  const metrics = (): string => cluster.request(0, "/metrics").text;
  put("old");
  cluster.world.runUntil(cluster.node(0).inside.store.flush());
  expect(metrics()).toMatch(/^hutch_store_mapped_tables [1-9]/m);

  for (const limit of limiters) limit(0);

  expect(metrics()).toMatch(/^hutch_store_mapped_tables 0$/m);
  expect(metrics()).toMatch(/^hutch_process_page_table_bytes 12288$/m);
  expect([put("new"), cluster.request(0, "/v1/kv/demo/old").text]).toEqual([204, "value"]);
});
