/** SHA-1, by which Redis names scripts. */
import { createSHA1 } from "hash-wasm";
import { bytesOfText } from "./byte-text.ts";

/** Made while modules load: its creation does not settle by microtasks alone, as simulated time would have it. */
const hasher = await createSHA1();

export function sha1Hex(text: string): string {
  return hasher.init().update(bytesOfText(text)).digest("hex");
}
