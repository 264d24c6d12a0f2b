/** A sample conflict to try out: two carts in a bucket of their own, written as any application would. */
import { utf8 } from "../../base/bytes.ts";
import { client } from "../api.ts";
import { mergedDraft, valueOfDraft } from "../keys/draft.ts";
import { KeyOfBucket, type KeyReading } from "../keys/key-client.ts";
import { keyOfText } from "../keys/stored-key.ts";

export const SAMPLE = new KeyOfBucket("sample-carts", keyOfText("ada"));

export const readSample = (signal = AbortSignal.timeout(10_000)): Promise<KeyReading> =>
  SAMPLE.read("QUORUM", signal);

async function writeCart(items: readonly string[], device: string, context: string): Promise<void> {
  const bytes = utf8(JSON.stringify({ items }));
  const metadata: Record<string, string> = device === "" ? {} : { device };
  await SAMPLE.put({ bytes, contentType: "application/json", metadata, context }, "QUORUM");
}

/** Phone and laptop read the same cart, and each writes without knowing of the other. */
export async function clash(): Promise<void> {
  await writeCart(["tea"], "", (await readSample()).context);
  const context = (await readSample()).context;
  await writeCart(["tea", "honey"], "phone", context);
  await writeCart(["tea", "sugar"], "laptop", context);
}

/** Replaces both carts with their merged contents. */
export async function merge(): Promise<void> {
  const reading = await readSample();
  if (reading.kind !== "found") return;
  const draft = { ...mergedDraft(reading.siblings), meta: "" };
  await SAMPLE.put(await valueOfDraft(draft, reading.context), "QUORUM");
}

/** The node refuses to delete a bucket with other keys in it. */
export async function remove(): Promise<void> {
  const reading = await readSample();
  if (reading.kind !== "absent") await SAMPLE.delete(SAMPLE.conditionOn(reading), "QUORUM");
  await client.ask("DELETE", `/v1/buckets/${SAMPLE.bucket}`);
}
